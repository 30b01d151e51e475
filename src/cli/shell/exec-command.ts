import {defined} from '../../domain/defined.js'
import {Args, Flags} from '@oclif/core'
import {utf8Text} from '../../domain/text/bytes.js'
import {guestOnNode, type Guest} from '../../domain/guest.js'
import {BaseCommand} from '../base-command.js'
import {readStdinBytes} from '../process/read-file.js'
import {GuestService} from '../../services/lookup/guests.js'

const EXPLAIN_AFTER_MS = 2000

export const execFlags = {
  shell: Flags.boolean({
    description: 'Run the command with /bin/sh, so that pipes, variables and globs work.',
  }),
  stdin: Flags.boolean({
    allowNo: true,
    description:
      'Pass stdin to the command in the guest. By default, stdin is passed to the guest when it is not a terminal.',
  }),
}

export interface ExecFlags {
  readonly shell: boolean
  readonly stdin?: boolean | undefined
}

/** Result of a command in a guest. `stdout` and `stderr` are absent if they were already printed. */
export interface ExecEnd {
  readonly exitCode?: number
  readonly signal?: number
  readonly pid?: number
  readonly stdout?: Uint8Array
  readonly stderr?: Uint8Array
  readonly stdoutTruncated?: boolean
  readonly stderrTruncated?: boolean
}

/** Runs a command in a guest, prints its output unchanged, and ends with its exit code. */
export abstract class GuestExecCommand<Flags extends ExecFlags = ExecFlags> extends BaseCommand {
  static override strict = false
  static override args = {
    name: Args.string({
      description: 'Name or VMID of the guest, followed by -- and the command to run.',
      required: true,
    }),
  }

  protected abstract execute(guest: Guest, command: readonly string[], flags: Flags): Promise<ExecEnd>

  override async run(): Promise<object> {
    const parsed = await this.parse()
    const flags = parsed.flags as unknown as Flags
    const [name = '', ...words] = parsed.argv as string[]
    if (words.length === 0) {
      const id = (this.id ?? '').replaceAll(':', ' ')
      this.fail('usage', 'missing command', {hint: `Add it after --: ${this.config.bin} ${id} ${name} -- uptime`})
    }

    const guests = await this.use(GuestService)
    const guest = await this.unwrap(guests.find(this.guestType, name))
    const end = await this.execute(guest, flags.shell ? ['/bin/sh', '-c', words.join(' ')] : words, flags)
    // As in shells, 128 plus the signal number if a signal ended the command.
    this.endWith(end.exitCode ?? 128 + (end.signal ?? 0))
    if (this.printsBytes) await this.pass(end)
    return this.present(execDocument(guest, end), {text: ''})
  }

  /** True if the output of the command is printed directly; other formats include it in a document. */
  protected get printsBytes(): boolean {
    return this.format === 'table'
  }

  /** Reads stdin if it is passed on, and one byte more than allowed to detect larger input. Tells the user if the command waits for input. */
  protected async stdinBytes(flags: ExecFlags, maxBytes: number): Promise<Uint8Array | undefined> {
    if (!(flags.stdin ?? !this.runtime.stdin.isTTY)) return undefined
    const waiting = setTimeout(
      () => this.note('waiting for the end of stdin; to ignore it, use --no-stdin'),
      EXPLAIN_AFTER_MS,
    )
    const read = await readStdinBytes(this.runtime, maxBytes)
    clearTimeout(waiting)
    return this.unwrap(read)
  }

  private async pass({stdout, stderr, stdoutTruncated, stderrTruncated}: ExecEnd): Promise<void> {
    if (stdout !== undefined && stdout.length > 0) this.runtime.stdout.write(stdout)
    if (stderr !== undefined && stderr.length > 0) this.runtime.stderr.write(stderr)
    if (stdoutTruncated === true) await this.warning('the output was truncated by the guest agent')
    if (stderrTruncated === true) await this.warning('stderr was truncated by the guest agent')
  }
}

/** The JSON result of a command in a guest. */
export function execDocument(guest: Guest, end: ExecEnd): object {
  const {pid, exitCode, signal, stdout, stderr, stdoutTruncated, stderrTruncated} = end
  return {
    ...guestOnNode(guest),
    ...defined({pid, exitCode, signal}),
    ...textOrBytes('stdout', stdout),
    ...textOrBytes('stderr', stderr),
    ...(stdoutTruncated === true && {stdoutTruncated}),
    ...(stderrTruncated === true && {stderrTruncated}),
  }
}

/** Adds output as text, or in base64 with another key if it is not valid UTF-8. */
function textOrBytes(name: string, bytes: Uint8Array | undefined): Record<string, string> {
  if (bytes === undefined) return {}
  const text = utf8Text(bytes)
  return text === undefined ? {[`${name}Base64`]: Buffer.from(bytes).toString('base64')} : {[name]: text}
}
