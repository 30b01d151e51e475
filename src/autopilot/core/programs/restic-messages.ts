import type * as z from 'zod/mini'
import {errorOutput, type Failure} from '../../../domain/failure.js'
import {needsLoginPrompt} from '../../../domain/shell/ssh-messages.js'
import {trimmedLines} from '../../../domain/text/lines.js'
import {jsonOf} from '../../../domain/unknown-value.js'

/**
 * Matches restic's error for a reachable storage without a repository. A wrong login or a broken connection prints
 * something else. The error repeats the address, so 404 counts only where it stands alone as an HTTP status.
 */
const NO_REPOSITORY =
  /repository does not exist|unable to open config.*(?:[ (=]404(?![\w.])|does(?: not|n't) exist|no such file|not ?found)/is

/** The network errors of Go, OpenSSH and rclone. */
const NO_CONNECTION =
  /dial (?:tcp|udp)|connection (?:refused|reset|timed out)|no route to host|network is unreachable|i\/o timeout|could not resolve hostname/i

/** The errors of Go, OpenSSH and restic's SFTP client for a connection that has ended. */
const ENDED_CONNECTION =
  /connection (?:lost|closed)|closed by remote host|broken pipe|ssh command exited|unable to start the sftp session|server \S+ not responding|TLS handshake timeout|closed network connection|(?<=": )(?:unexpected )?EOF/i

/** Matches a server's answer that a pack file is gone. */
const MISSING_PACK = /<data\/.*(?:not exist|no such file)/

/** The error of `restic dump` for an extended attribute whose name a tar header cannot hold. */
const UNENCODABLE_HEADER = /cannot encode header/

/** Matches the errors for a full disk or an exhausted quota, including the HTTP status of rest-server. */
const NO_SPACE = /no space left on device|(?:quota|cap)[ _]?exceeded|507 Insufficient Storage/i

/** Matches restic's errors for a file that it could not store. */
const FAILED_UPLOAD = /Save\(<(?:data|index|snapshot)\/|client\.PutObject/

/** Matches the reasons for a failed upload that free space would not cure. */
const UNRELATED_TO_SPACE =
  /create lock|permission denied|time(?:d )?out|\b(?:429|50[0234])\b(?!\.)|unavailable|internal (?:server )?error|try again|request rate/i

/** Matches one frame of a Go stack trace: a function, and its indented source line. */
const STACK_FRAME = /^(?:goroutine \d+ .*\n)?.*\n\t.*\.(?:go|s):\d+.*\n?/gm

/** Matches restic's error for a repository that another process has locked. */
const LOCKED = /`unlock` command/

/**
 * Matches the error of restic 0.15 and later for a lock file that it cannot read, as a power cut leaves one. The rest
 * of that line looks like `UNREADABLE`, but says nothing about any backup.
 */
const BROKEN_LOCK = /invalid lock file/

/**
 * Matches restic's errors for damaged or missing data. Ignores "unexpected EOF" in retry messages, where it may just
 * mean a dropped connection.
 */
const UNREADABLE =
  /ciphertext verification failed|nonce is invalid|decompressing blob|not found in (?:repository|index)|(?:invalid|wrong) data returned|returned invalid hash|<data\/.*(?:not exist|no such file|file is too short)|(?:ReadFull\(<data\/\w+>\)|StreamPack: ReadFull): unexpected EOF/

/** Matches an `UNREADABLE` index file. It stops every read, but restic can rebuild it, and no backup has lost data. */
const UNREADABLE_INDEX = /<index\/[\da-f]+>/

/** Matches the output of a `restic check` that found damage. Any other failure means that the check could not run. */
const FOUND_DAMAGE =
  /Fatal: (?:repository contains errors|LoadIndex returned errors)|^pack [\da-f]+: (?:does not exist|unexpected file size)/m

/** Matches the output of a `restic check` that could not load an index, and so checked nothing else. */
const BROKEN_INDEX = /error loading index|LoadIndex returned errors|repository index is damaged/

/**
 * Matches `restic check` errors about a damaged pack, index or snapshot file. Does not match errors about snapshots that
 * have lost data.
 */
const BROKEN_FILE = new RegExp(
  `^pack [\\da-f]{8}|Pack ID does not match|ciphertext verification failed|nonce is invalid|invalid data returned|failed to load snapshot|${BROKEN_INDEX.source}`,
  'm',
)

/**
 * Matches the lines in which `restic check` names damage. Its output ends with repair commands that delete data, and a
 * message must not quote those. For unknown damage, the sentence before those commands matches.
 */
const DAMAGE_CAUSE = new RegExp(
  `${BROKEN_FILE.source}|${UNREADABLE.source}|^The repository contains damaged pack files`,
)

/**
 * Matches the `restic check` errors for a pack file that holds different data than the index says. Such a pack may be
 * forged, even if its own checksum is valid.
 */
const FORGED_PACK = /pack ([\da-f]{8})[\da-f]* contains \d+ errors.*(?:Blob ID does not match|wrong data returned)/g

const UNREADABLE_OR_FULL = new RegExp(`${UNREADABLE.source}|${NO_SPACE.source}`)
/**
 * Patterns that find the real cause of a failure in the output of each restic command. The last lines do not show it,
 * because these commands continue with other files, or print advice or a stack trace.
 */
export const CAUSE_PATTERNS: ReadonlyMap<string | undefined, RegExp> = new Map([
  ['backup', NO_SPACE],
  ['check', DAMAGE_CAUSE],
  ['copy', UNREADABLE_OR_FULL],
  ['diff', UNREADABLE],
  ['dump', UNREADABLE],
  ['forget', UNREADABLE_OR_FULL],
  ['ls', UNREADABLE],
  ['prune', UNREADABLE_OR_FULL],
  ['restore', UNREADABLE],
  ['stats', UNREADABLE],
  ['tag', NO_SPACE],
])

/** Matches the line that restic prints when it retries a failed request, which it does for up to 15 minutes. */
const RETRY = /^(\w+\([^,)\n]+).* returned error, retrying after (.*)/gm
/** Matches a server's error for a missing file, which a retry cannot fix. */
const GONE = /(?:does not|doesn't|not) exist|no such file|not found|NoSuchKey/i

/** Anyone who can write to the repository chooses the text of a lock, so these match only harmless characters. */
const LOCK_OWNER = /already locked (?:exclusively )?by PID (\d{1,10}) on ([\w.-]{1,64}) by /
const LOCK_AGE = /lock was created at [\d :-]+\(((?:\d{1,7}h)?(?:\d\d?m)?\d\d?)(?:\.\d+)?s ago\)/

/** The errors that decide what happens after restic has failed. */
const ERRORS = {
  'broken-file': BROKEN_FILE,
  'broken-index': BROKEN_INDEX,
  'broken-lock': BROKEN_LOCK,
  'cannot-create-lock': /create lock/,
  'file-gone': GONE,
  'found-damage': FOUND_DAMAGE,
  'lock-problem': /lock/,
  locked: LOCKED,
  'no-connection': NO_CONNECTION,
  'no-repository': NO_REPOSITORY,
  'no-space': NO_SPACE,
  'unencodable-header': UNENCODABLE_HEADER,
  unreadable: UNREADABLE,
  'unreadable-index': UNREADABLE_INDEX,
  'untrusted-certificate': /unknown authority/,
  'wrong-password': /wrong password/,
} as const

/**
 * True if restic has reported this error.
 * @param output a failure, whose `stderr` has the lines that explain it, or any other output of restic
 */
export function resticReports(output: Failure | string, error: keyof typeof ERRORS): boolean {
  return ERRORS[error].test(typeof output === 'string' ? output : errorOutput(output))
}

/** True if restic's error names a file in this folder. */
export function namesFileIn(failed: Failure, folder: string): boolean {
  return errorOutput(failed).includes(`${folder}/`)
}

/** True if the text of an error in the JSON output of `restic backup` says that this file does not exist. */
export function isMissingItem(text: string, item: string): boolean {
  return text.endsWith(`${item}: no such file or directory`)
}

/** Returns the requests that restic is retrying. `isGone` is true if the server lacks the file. */
export function retriesIn(stderr: string): {readonly request: string; readonly isGone: boolean}[] {
  return [...stderr.matchAll(RETRY)].map(([, request = '', cause = '']) => ({request, isGone: GONE.test(cause)}))
}

/** Returns the error of the last request that restic has retried, if any. */
export function lastRetryCause(stderr: string): string | undefined {
  const [, cause] = /^.* returned error, retrying after \S+: (.*)/s.exec(stderr) ?? []
  return cause === undefined ? undefined : trimmedLines(cause)[0]
}

/** Describes the lock that restic's stderr names, such as `the lock of process 7 on nas, created 5m3s ago`. */
export function lockText(stderr: string): string {
  const [, pid, host] = LOCK_OWNER.exec(stderr) ?? []
  const [, age] = LOCK_AGE.exec(stderr) ?? []
  const owner = pid === undefined ? 'another process' : `process ${pid} on ${host}`
  return `the lock of ${owner}${age === undefined ? '' : `, created ${age}s ago`}`
}

/**
 * Returns the words in restic's stderr that show a lost connection, if any. Its other errors then prove no damage,
 * because an interrupted download looks like a truncated file.
 */
export function lostConnectionIn(stderr: string): string | undefined {
  if (MISSING_PACK.test(stderr) || needsLoginPrompt(stderr)) return undefined
  return (NO_CONNECTION.exec(stderr) ?? ENDED_CONNECTION.exec(stderr))?.[0]
}

/**
 * True if a server was reachable and accepted restic's lock, but refused its data. Servers have too many ways to say that
 * they are full to list them, and SFTP only says "failure".
 */
export function isUploadRefused(stderr: string): boolean {
  const text = withoutStackTrace(stderr)
  return FAILED_UPLOAD.test(text) && !UNRELATED_TO_SPACE.test(text) && lostConnectionIn(text) === undefined
}

/** Removes the Go stack trace that restic 0.14 prints after an error, and every version after a panic. */
export function withoutStackTrace(stderr: string): string {
  return stderr.replaceAll(STACK_FRAME, '')
}

/** Parses JSON that restic printed. Returns undefined for any other text. */
export function parseJson<T>(text: string, schema: z.ZodMiniType<T>): T | undefined {
  return schema.safeParse(jsonOf(text)).data
}

/** Returns the short IDs of the repository files and snapshots that a message from restic mentions. */
export function shortIdsIn(text: string): Set<string> {
  return new Set(text.match(/\b[\da-f]{8,64}\b/g)?.map((id) => shortId(id)))
}

/** Returns the short IDs of the pack files that `restic check` reported as not matching the repository's index. */
export function forgedPacks(report: string): Set<string | undefined> {
  return new Set([...report.matchAll(FORGED_PACK)].map(([, id]) => id))
}

export function shortId(id: string): string {
  return id.slice(0, 8)
}
