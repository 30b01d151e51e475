import type {ResultAsync} from 'neverthrow'
import * as z from 'zod/mini'
import type {Failure} from '../../domain/failure.js'
import type {Connection} from '../../proxmox/connection.js'
import {requestAndParse} from '../reply.js'

const unsupported = z.object({unsupported: z.string()})
const execReply = z.union([
  unsupported,
  z.object({needsInput: z.literal(true)}),
  z.object({exitCode: z.number(), stdout: z.string(), stderr: z.string()}),
])
const connectReply = z.union([unsupported, z.object({answers: z.boolean()})])

/** Requests that only the simulator has. They stand in for SSH, and for connections to guests and publishers. */
export class SimulatorRepository {
  constructor(private readonly connection: Pick<Connection, 'request'>) {}

  /** Runs a command on a simulated host. Input and output are base64. Without input, a command that needs it does not run. */
  exec(host: string, words: readonly string[], input?: string): ResultAsync<z.output<typeof execReply>, Failure> {
    const params = {host, command: JSON.stringify(words), ...(input !== undefined && {input})}
    return requestAndParse(
      `run a command on simulated host ${host}`,
      () => this.send('post', 'exec', params),
      execReply,
    )
  }

  connect(host: string): ResultAsync<z.output<typeof connectReply>, Failure> {
    return requestAndParse(`connect to simulated host ${host}`, () => this.send('get', 'connect', {host}), connectReply)
  }

  /** The simulated content of a checksum list of the built-in image catalog. */
  checksums(url: string): ResultAsync<string, Failure> {
    return requestAndParse(`read ${url} from the simulator`, () => this.send('get', 'checksums', {url}), z.string())
  }

  private async send(method: 'get' | 'post', name: string, params: Readonly<Record<string, string>>): Promise<unknown> {
    const reply = await this.connection.request(method, `/simulator/${name}`, params)
    if (reply.isErr()) throw reply.error
    return reply.value.data
  }
}
