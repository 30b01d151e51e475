import {err, ok, type Result} from 'neverthrow'
import {dictionary} from '../../../domain/dictionary.js'
import type {Failure} from '../../../domain/failure.js'
import {withoutFallbackLines} from '../../../domain/shell/ssh-messages.js'
import {trimmedLines} from '../../../domain/text/lines.js'
import type {OnUnreadable} from '../../core/drivers/payload.js'
import {failureOfProgram, type Ended, type Program, type Running} from '../../core/programs/program.js'
import {toBytes, toText} from '../../core/programs/tar-format.js'
import {absoluteName} from '../../core/programs/tar.js'

/** Limits the messages that are kept from tar. A backup with more than that fails. */
const MAX_STDERR_LENGTH = 2 ** 23
const MAX_WARNING_LENGTH = 4096

/** The exit codes of GNU tar if a file changed while it was read, and if there was any error. */
const CHANGED = 1
const FAILED = 2

/** Matches a message about one file. tar escapes colons and line breaks in the name, so a name cannot forge a message. */
const ABOUT_FILE = /^tar: (\.(?:\\.|[^\\:])*): (.+)$/
const MISSING = /: (?:No such file or directory|Not a directory)$/
const REMOVED = /: (?:File|Directory) removed before we read it$/
const MODIFIED = /^(?:file changed as we read it|File shrank by )/
/** The errors after which tar omits the file. After a read error, it stores zeros instead, which fails the backup. */
const OMITTED = /^Cannot (?:open|stat|savedir|readlink): (.+)$/
/** tar prints this last if it has written the whole archive in spite of errors. */
const FINISHED = 'tar: Exiting with failure status due to previous errors'
const ESCAPES = dictionary<string>({a: '\u0007', b: '\b', f: '\f', n: '\n', r: '\r', t: '\t', v: '\v'})

export interface TarReading {
  /** Without it, an unreadable file fails the read. */
  readonly onUnreadable?: OnUnreadable | undefined
  /** Set if the paths that tar was given come from an earlier listing, and may have been deleted since. */
  readonly isFromListing?: boolean
}

/** Returns a program whose result has all of its stderr, and not only the end. */
export function withAllMessages(running: Running): Running {
  let stderr = ''
  running.process.stderr.on('data', (text: string) => {
    if (stderr.length < MAX_STDERR_LENGTH) stderr += text
  })
  const ended = running.ended.then((end) =>
    (end.code === CHANGED || end.code === FAILED) && end.refusal === undefined
      ? {...end, stderr: withoutFallbackLines(stderr)}
      : end,
  )
  return {...running, ended}
}

/**
 * Interprets the exit of a tar process that was started `withAllMessages`. Reports unreadable files, and returns a
 * warning if tar's exit code is unexplained. Files that were deleted meanwhile are normal, and those that changed are
 * left to `readConsistently`, except for disk images. Fails like `failureOfProgram` after any other error.
 */
export function tarWarnings(program: Program, ended: Ended, reading: TarReading): Result<string[], Failure> {
  const {isFromListing = false, onUnreadable} = reading
  // tar starts each message with the path by which it was called.
  const lines = trimmedLines(ended.stderr).map((line) => line.replace(/^[^\s:]*\/tar: /, 'tar: '))
  const others: string[] = []
  for (const line of lines) {
    const [, name, message = ''] = ABOUT_FILE.exec(line) ?? []
    const reason = OMITTED.exec(message)?.[1]
    if (line === FINISHED || isAboutDeletion(line, isFromListing) || (onUnreadable && MODIFIED.test(message))) continue
    if (name === undefined || reason === undefined || MISSING.test(line) || !onUnreadable) others.push(line)
    else onUnreadable(unescapedPath(name), reason.toLowerCase())
  }

  const errors = others.filter((line) => line.startsWith('tar: ') && !line.includes(': Warning: '))
  const isFinished = lines.includes(FINISHED) && errors.length === 0
  const accepted = isFinished ? [0, CHANGED, FAILED] : [0, CHANGED]
  const stderr = (others.join('\n') || ended.stderr).slice(-MAX_WARNING_LENGTH)
  const failed = failureOfProgram({...program, command: 'tar'}, {...ended, stderr}, accepted)
  if (failed !== undefined) return err(failed)

  // Other lines, such as the banner of an SSH server, matter only if nothing else explains the exit code.
  const text = (others.length === lines.length ? others : errors).join('\n').slice(-MAX_WARNING_LENGTH)
  return ok(ended.code === 0 || text === '' ? [] : [`files changed while they were read: ${text}`])
}

/** True if tar's error names this option, as that of a version without it does. */
export function refusesOption(stderr: string, option: string): boolean {
  return stderr.includes(option)
}

/** True if a warning says that tar could not read all of a file, and has stored zeros instead. */
export function reportsPadding(warning: string): boolean {
  return warning.includes('padding with zeros')
}

function isAboutDeletion(line: string, isFromListing: boolean): boolean {
  if (!MISSING.test(line)) return REMOVED.test(line)

  // tar reports a missing file as an error only if it is among its arguments, which include the database dumps.
  const isError = line.startsWith('tar: ') && !line.includes(': Warning: ')
  return !isError || (isFromListing && ABOUT_FILE.test(line))
}

function unescapedPath(name: string): string {
  const bytes = toBytes(name).replaceAll(/\\([0-7]{3}|.)/g, (_match, code: string) =>
    code.length === 3 ? String.fromCodePoint(Number.parseInt(code, 8)) : (ESCAPES[code] ?? code),
  )
  return absoluteName(toText(bytes).replaceAll('\0', ''))
}
