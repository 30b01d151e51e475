import {pipeline} from 'node:stream/promises'
import {err, ok, ResultAsync, type Result} from 'neverthrow'
import {fail, programErrorText, type Failure} from '../../../../domain/failure.js'
import {withCleanup} from '../../../core/drivers/payload.js'
import {asUser, WITHOUT_TERMINAL} from '../../../core/programs/as-user.js'
import {failureOfProgram, type Programs, type Running} from '../../../core/programs/program.js'
import type {RemoteHost} from '../../../core/programs/remote-host.js'
import {splitRecords, type Chunks} from '../../../core/programs/streams.js'
import type {ByteString} from '../../../core/programs/tar-format.js'

const BATCH_BYTES = 2 ** 16

/** The machine on which files are restored. */
export interface Host {
  readonly host: RemoteHost | undefined
  readonly programs: Programs
  /** The `UID:GID` as which root runs scripts and tar. Only `withRunningShell` stays root, to make mounts. */
  readonly user?: string
}

interface Command {
  /** The action to name in a failure message, after the word "cannot". */
  readonly action: string
  readonly words: readonly string[]
  readonly input: Iterable<ByteString>
  /** The separator that ends each record of the output. Default: NUL. */
  readonly separator?: string
}

/**
 * Quotes a file name for a shell script. File names are passed in scripts because they might not be valid UTF-8, and
 * Node can pass only UTF-8 as program arguments.
 */
export function quote(name: ByteString): string {
  return `'${name.replaceAll("'", String.raw`'\''`)}'`
}

/** Returns the last name of a path as a quoted `./NAME`, for use inside its directory. */
export function quoteName(path: ByteString): string {
  return quote(`.${path.slice(path.lastIndexOf('/'))}`)
}

/** Returns the command prefix that switches to the `user` of a host. It is empty without one. See `asUser`. */
export function userPrefix({user}: Host, directory?: '.'): string[] {
  return user === undefined ? [] : [...WITHOUT_TERMINAL, ...asUser(user, directory), 'env', 'DROPPED_ROOT=1']
}

/** Runs a program with input and output of any size. Fails with `task-failed`, `not-supported` or `unreachable`. */
export function runCommand(
  site: Host,
  command: Command,
  onRecord: (record: ByteString) => void,
): ResultAsync<void, Failure> {
  const {host, programs} = site
  const {action, input, separator = '\0', words} = command
  async function run(): Promise<Result<void, Failure>> {
    const program = {command: 'env', args: ['LC_ALL=C', ...words], host, wrapper: userPrefix(site)}
    const running = await programs.start(program)
    const {stdin, stdout} = running.process
    // Ignore a broken pipe. If the program stops reading, its exit code gives the reason.
    const written = pipeline(batches(input), stdin).catch(() => {})
    const read = await ResultAsync.fromThrowable(async () => {
      for await (const record of splitRecords(stdout as Chunks, separator)) onRecord(record)
    })()
    if (read.isErr()) running.stop()

    const [ended] = await Promise.all([running.ended, written])
    const failed = failureOfProgram({...program, command: words[0]!}, ended)
    if (failed?.kind === 'task-failed') {
      return err({...failed, message: `cannot ${action}: ${programErrorText(failed)}`})
    }

    if (failed !== undefined) return err(failed)
    return read.isOk() ? ok() : fail('task-failed', `cannot ${action}: ${(read.error as Error).message}`)
  }

  return new ResultAsync(run())
}

/**
 * Runs shell commands on a host, and stops at the first failure. Their output must consist of NUL-terminated records.
 */
export function runScript(
  host: Host,
  action: string,
  commands: Iterable<ByteString>,
  onRecord: (record: ByteString) => void = () => {},
): ResultAsync<void, Failure> {
  // Wrap each command in braces, so that the shell does not run a truncated command if this process is killed while
  // sending it.
  function* input(): Generator<ByteString> {
    for (const command of commands) yield `{ ${command}\n}\n`
  }

  return runCommand(host, {action, words: ['sh', '-e'], input: input()}, onRecord)
}

/** Runs shell commands and returns their output records. Fails like `runCommand`. */
export function queryScript(
  host: Host,
  action: string,
  commands: Iterable<ByteString>,
): ResultAsync<ByteString[], Failure> {
  const records: ByteString[] = []
  return runScript(host, action, commands, (record) => records.push(record)).map(() => records)
}

/**
 * Runs shell commands, and keeps their shell alive while `use` runs. It gets the shell's process ID and the output
 * records, none of which may be a number. Fails like `runCommand` and `use`.
 */
export function withRunningShell<T>(
  {host, programs}: Host,
  commands: readonly ByteString[],
  use: (shell: {readonly pid: string; readonly records: readonly ByteString[]}) => ResultAsync<T, Failure>,
): ResultAsync<T, Failure> {
  const program = {command: 'sh', args: ['-e'], host}
  async function run({ended, process}: Running): Promise<Result<T, Failure>> {
    process.stdin.write(`{ ${commands.join('\n')}\nprintf '%s\\0' $$\n}\n`, 'latin1')
    const records: ByteString[] = []
    for await (const record of splitRecords(process.stdout as Chunks, '\0')) {
      if (/^\d+$/.test(record)) return await use({pid: record, records})

      records.push(record)
    }

    const failed = failureOfProgram(program, await ended)
    return failed === undefined ? fail('task-failed', 'cannot open a folder for the restore') : err(failed)
  }

  return ResultAsync.fromSafePromise(programs.start(program)).andThen((shell) =>
    withCleanup(new ResultAsync(run(shell)), () => {
      shell.process.stdin.end()
      return shell.ended
    }),
  )
}

function* batches(texts: Iterable<ByteString>): Generator<Buffer> {
  let batch = ''
  for (const text of texts) {
    batch += text
    if (batch.length < BATCH_BYTES) continue

    yield Buffer.from(batch, 'latin1')
    batch = ''
  }

  yield Buffer.from(batch, 'latin1')
}
