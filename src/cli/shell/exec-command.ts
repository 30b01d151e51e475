import {Args, Flags} from '@oclif/core'
import {err, ok, type Result} from 'neverthrow'
import {defined} from '../../domain/defined.js'
import {EXIT_CODES, fail, type Failure} from '../../domain/failure.js'
import {guestOnNode, guestNameOrId, type Guest} from '../../domain/guest.js'
import {LIMITS} from '../../domain/limits.js'
import {homelab, prose} from '../../domain/text/advice.js'
import {utf8Text} from '../../domain/text/bytes.js'
import {notRunning, withStartFirstHint} from '../../services/guest/power-failures.js'
import {GuestService} from '../../services/lookup/guests.js'
import {fanOut, type TargetResult} from '../../services/operation/fan-out.js'
import {BaseCommand} from '../base-command.js'
import {parallelFlags, selectorFlags} from '../flags.js'
import type {GlobalFlags} from '../global-flags.js'
import type {FlagValues} from '../list-command.js'
import {showResults, targetErrors} from '../output/results.js'
import {printable} from '../output/text-width.js'
import {readStdinBytes} from '../process/read-file.js'

const EXPLAIN_AFTER_MS = 2000

export const SEVERAL_GUESTS_HELP =
  "With several guests or a selector, each one gets a copy of stdin, and no terminal. A pipe that sends nothing in the first 2 seconds is refused, unless you add --stdin or --no-stdin. Each guest's output appears when its command ends, with its name before each line. If the command fails in any guest, the exit code is 9."

export const execFlags = {
  shell: Flags.boolean({
    description: 'Run the command with /bin/sh, so that pipes, variables and globs work.',
  }),
  stdin: Flags.boolean({
    allowNo: true,
    description: 'Pass stdin to the command in the guest. Default: on unless it is a terminal.',
  }),
  ...selectorFlags,
  ...parallelFlags,
}

export const containerExecFlags = {
  ...execFlags,
  tty: Flags.boolean({
    allowNo: true,
    description: 'Allocate a pseudo-terminal. Default: on if stdin and stdout are terminals.',
  }),
}

/** `stdin` and `tty` are undefined unless the user turns them on or off. */
export type ExecFlags = Omit<FlagValues<typeof execFlags>, 'stdin'> &
  Partial<Pick<FlagValues<typeof containerExecFlags>, 'stdin' | 'tty'>>

/** Result of a command in a guest. `stdout` and `stderr` are absent if they were already printed. */
interface ExecEnd {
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
      description: 'Names or VMIDs of the guests, followed by -- and the command to run.',
      required: false,
    }),
  }

  private hasSeveralGuests = false
  /** The input that each of several guests gets. */
  protected sharedInput: Uint8Array | undefined

  protected abstract execute(guest: Guest, command: readonly string[], flags: Flags): Promise<Result<ExecEnd, Failure>>

  override async run() {
    const {argv, flags} = await this.parse<Flags, GlobalFlags, {name?: string}>()
    const words = this.argv.includes('--') ? this.argv.slice(this.argv.indexOf('--') + 1) : []
    const names = argv.slice(0, argv.length - words.length) as string[]
    if (words.length === 0) {
      this.fail('usage', 'missing command', {
        hint: prose`Add it after --: ${homelab`proxmox ${this.commandWords[1]!} exec ${names[0] ?? 'NAME'} -- uptime`}`,
      })
    }

    const {all, selector: selectors = []} = flags
    this.hasSeveralGuests = all || selectors.length > 0 || names.length > 1
    if (this.hasSeveralGuests && flags.tty === true) {
      this.fail('usage', 'several guests cannot share a terminal', {
        hint: 'Run the command once for each guest',
      })
    }

    const service = await this.use(GuestService)
    const guests = await this.unwrap(service.select(this.guestType, {names, selectors, all}))
    const command = flags.shell ? ['/bin/sh', '-c', words.join(' ')] : words
    const [guest] = guests
    if (this.hasSeveralGuests || guest === undefined) return this.runInAll(guests, command, flags)

    const end = await this.unwrap(this.execute(guest, command, flags))
    this.endWith(shellExitCode(end))
    if (this.printsBytes) await this.pass(end)
    return this.present(execDocument(guest, end), {text: ''})
  }

  private async runInAll(guests: readonly Guest[], command: readonly string[], flags: Flags) {
    this.sharedInput = await this.readSharedInput(flags)
    const stopped = flags['fail-fast'] ? guests.filter(({status}) => status === 'stopped') : []
    const act = async (guest: Guest) => this.runLabelled(guest, command, flags)
    const options = {parallel: flags.parallel, failFast: flags['fail-fast'], signal: this.signal}
    const done = stopped.length > 0 ? stopped.map(refuseStopped) : await fanOut(guests, guestNameOrId, act, options)
    const failures = targetErrors(done)
    const exitCode = failures.length === 0 ? 0 : EXIT_CODES.partial
    const document = showResults(this, done, guests.length, {text: ''}, {exitCode})
    // The text has no failures, so they are needed even if stdout and stderr are the same terminal.
    this.repeatOnStderr([])
    for (const failed of failures) await this.printError(failed)
    return document
  }

  private async readSharedInput(flags: Flags): Promise<Uint8Array | undefined> {
    const {stdin} = this.runtime
    if (!(flags.stdin ?? !stdin.isTTY)) return undefined

    // CI runners often leave stdin open, and never write to it, so waiting could hang forever.
    let isIdle = false
    const timer = setTimeout(() => {
      isIdle = flags.stdin === undefined && !stdin.readableDidRead
      if (isIdle) stdin.destroy?.()
    }, EXPLAIN_AFTER_MS)
    const read = await readStdinBytes(this.runtime, LIMITS.sharedInputBytes)
    clearTimeout(timer)
    if (isIdle) {
      this.fail('usage', 'nothing was run, because stdin is open but has sent nothing for 2 seconds', {
        hint: 'Add --stdin to wait for the input, or --no-stdin to ignore it',
      })
    }

    const input = this.unwrap(read)
    if (input.length > LIMITS.sharedInputBytes) {
      this.fail('usage', 'the input for several guests is limited to 16 MiB', {
        hint: 'Run the command once for each guest',
      })
    }

    return input
  }

  private async runLabelled(
    guest: Guest,
    command: readonly string[],
    flags: Flags,
  ): Promise<Result<ReturnType<typeof execDocument>, Failure>> {
    const result = await this.execute(guest, command, {...flags, stdin: false})
    if (result.isErr()) return err(result.error)

    const end = result.value
    if (this.format === 'table') {
      await this.pass({...end, stdout: labelled(guest, end.stdout), stderr: labelled(guest, end.stderr)})
    }

    const document = execDocument(guest, end)
    if (end.exitCode === 0) return ok(document)
    return fail('task-failed', `the command exited with ${end.exitCode ?? shellExitCode(end)}`, {
      details: {...document},
    })
  }

  /** True if the output of the command is printed directly; other formats include it in a document. */
  protected get printsBytes(): boolean {
    return this.format === 'table' && !this.hasSeveralGuests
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

function refuseStopped(guest: Guest): TargetResult<never> {
  return {
    target: guestNameOrId(guest),
    ok: false,
    error: withStartFirstHint(notRunning('run a command in', guest), guest),
  }
}

/** As in shells, 128 plus the signal number if a signal ended the command. */
function shellExitCode({exitCode, signal = 0}: ExecEnd): number {
  const code = exitCode ?? 128 + signal
  // Windows has 32 bits, of which a shell would see only the last 8: 1792 would mean success.
  return code >= 0 && code <= 255 ? code : 255
}

/** Puts the guest's name before each line of its output. */
function labelled(guest: Guest, output: Uint8Array = new Uint8Array()): Uint8Array {
  // latin1 preserves bytes that are not valid UTF-8.
  const lines = Buffer.from(output).toString('latin1').split('\n')
  if (lines.at(-1) === '') lines.pop()
  return Buffer.from(lines.map((line) => `${printable(guestNameOrId(guest))}: ${line}\n`).join(''), 'latin1')
}

/** The JSON result of a command in a guest. */
export function execDocument(guest: Guest, end: ExecEnd) {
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

type TextOrBytes<Name extends string> = Partial<Record<Name | `${Name}Base64`, string>>

/** Adds output as text, or in base64 with another key if it is not valid UTF-8. */
function textOrBytes<Name extends string>(name: Name, bytes: Uint8Array | undefined): TextOrBytes<Name> {
  if (bytes === undefined) return {}

  const text = utf8Text(bytes)
  const fields: TextOrBytes<Name> = {}
  if (text === undefined) fields[`${name}Base64`] = Buffer.from(bytes).toString('base64')
  else fields[name] = text
  return fields
}
