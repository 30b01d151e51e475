import {err, ok, Result, safeTry, type ResultAsync} from 'neverthrow'
import * as z from 'zod/mini'
import {fail, failure, type Failure} from '../../../domain/failure.js'
import {lastErrorLines} from '../../../domain/text/lines.js'
import {awakeTime, type Clock} from '../../../domain/time/clock.js'
import {until} from '../../../domain/time/until.js'
import {agentError} from './libvirt-messages.js'
import type {LibvirtHost} from './virsh.js'

const SCRIPT_MS = 120_000
const PAUSE_MS = 250

/**
 * Shell command that runs virsh on commands from stdin, with history disabled. This keeps tokens out of the process
 * list and the history file. The exit code is meaningless in this mode, so callers must check the output.
 */
const SESSION = 'export XDG_CACHE_HOME=/dev/null; virsh 2>&1 || :'

const startedSchema = z.object({pid: z.int()})
const statusSchema = z.object({
  exited: z.boolean(),
  exitcode: z.optional(z.number()),
  'out-data': z.optional(z.string()),
  'err-data': z.optional(z.string()),
})

/** The QEMU guest agent of a running domain (QEMU's docs/interop/qemu-ga-ref). */
export class GuestAgent {
  constructor(
    private readonly host: LibvirtHost,
    /** The UUID of the VM. Unlike its name, it needs no quoting in virsh commands. */
    private readonly uuid: string,
    private readonly clock: Clock,
    private readonly signal: AbortSignal,
  ) {}

  /** Pings the QEMU guest agent. Fails with `task-failed` if it does not answer. */
  ping(): ResultAsync<unknown, Failure> {
    return this.request('guest-ping', {}, z.unknown())
  }

  /** Runs a shell script, and returns its output. Fails with `task-failed`, `timeout` or `interrupted`. */
  execute(script: string): ResultAsync<string, Failure> {
    const {clock, signal} = this
    const parameters = {
      path: '/bin/sh',
      arg: ['-c', 'eval "$(cat)"'],
      'input-data': Buffer.from(script).toString('base64'),
      'capture-output': true,
    }
    const poll = async (pid: number): Promise<Result<string, Failure> | undefined> => {
      const status = await this.request('guest-exec-status', {pid}, statusSchema)
      if (status.isErr()) return err(status.error)
      if (!status.value.exited) return undefined
      if (status.value.exitcode === 0) return ok(decoded(status.value['out-data']))

      const reason = lastErrorLines(decoded(status.value['err-data']))
      return fail('task-failed', `a command in the VM failed${reason === '' ? '' : `: ${reason}`}`)
    }

    const late = (why: 'interrupted' | 'timeout'): Result<string, Failure> =>
      fail(why, 'a command in the VM has not finished')
    const started = this.request('guest-exec', parameters, startedSchema)
    return safeTry(async function* () {
      const {pid} = yield* started
      return until(() => poll(pid), {clock, deadline: awakeTime(clock) + SCRIPT_MS, late, pauseMs: PAUSE_MS, signal})
    })
  }

  private request<T>(execute: string, parameters: object, schema: z.ZodMiniType<T>): ResultAsync<T, Failure> {
    const request = JSON.stringify({execute, arguments: parameters})
    const parse = Result.fromThrowable(
      (line: string) => schema.parse(JSON.parse(line).return),
      () => failure('task-failed', `the guest agent gave an invalid answer to ${execute}`),
    )
    return this.host
      .shell(SESSION, [], `qemu-agent-command ${this.uuid} --timeout 10 '${request}'\n`)
      .andThen((output) => {
        const answer = /\{"return":.*/.exec(output)?.[0]
        if (answer !== undefined) return parse(answer)

        const {isDisabled, text} = agentError(output)
        return fail('task-failed', text, isDisabled ? {details: {reason: 'agent-command-disabled'}} : {})
      })
  }
}

function decoded(base64 = ''): string {
  return Buffer.from(base64, 'base64').toString()
}
