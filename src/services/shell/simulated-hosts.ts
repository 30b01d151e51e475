import {err, ok, type Result} from 'neverthrow'
import type {Failure} from '../../domain/failure.js'
import {
  MAX_SIMULATED_INPUT,
  notSimulated,
  type RemoteCommand,
  type RemoteResult,
  type SimulatedHosts,
} from '../../domain/shell/simulation.js'
import {SimulatorRepository} from '../../repositories/shell/simulator.js'
import {Service} from '../service.js'

/** Asks the simulator what its nodes and guests would answer. Use it instead of SSH and the network if `Pve.simulatesHosts`. */
export class SimulatedHostsService extends Service implements SimulatedHosts {
  private readonly simulator = this.pve.repository(SimulatorRepository)

  async run({host, input = [], words}: RemoteCommand): Promise<Result<RemoteResult, Failure>> {
    let reply = await this.simulator.exec(host, words)
    if (reply.isOk() && 'needsInput' in reply.value) {
      const bytes = await readInput(input)
      if (bytes.isErr()) return err(bytes.error)

      reply = await this.simulator.exec(host, words, bytes.value.toString('base64'))
    }

    return reply.andThen((answer) => {
      if ('unsupported' in answer) return err(notSimulated(answer.unsupported))
      if ('needsInput' in answer) return err(notSimulated('pass input to this command'))

      const {exitCode, stderr, stdout} = answer
      return ok({exitCode, stdout: Buffer.from(stdout, 'base64'), stderr: Buffer.from(stderr, 'base64')})
    })
  }

  async answers(host: string): Promise<Result<boolean, Failure>> {
    return this.simulator
      .connect(host)
      .andThen((reply) => ('unsupported' in reply ? err(notSimulated(reply.unsupported)) : ok(reply.answers)))
  }
}

async function readInput(input: NonNullable<RemoteCommand['input']>): Promise<Result<Buffer, Failure>> {
  const chunks: Buffer[] = []
  let length = 0
  for await (const chunk of input) {
    const bytes = Buffer.from(chunk)
    length += bytes.length
    if (length > MAX_SIMULATED_INPUT) {
      return err(notSimulated(`send more than ${MAX_SIMULATED_INPUT / 1024} KiB to a guest`))
    }

    chunks.push(bytes)
  }

  return ok(Buffer.concat(chunks))
}
