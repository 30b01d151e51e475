import type * as z from 'zod/mini'
import {jsonOf} from '../../../domain/unknown-value.js'

/**
 * Matches restic's error for a reachable storage without a repository. A wrong login or a broken connection prints
 * something else. The error repeats the address, so 404 counts only where it stands alone as an HTTP status.
 */
export const NO_REPOSITORY =
  /repository does not exist|unable to open config.*(?:[ (=]404(?![\w.])|does(?: not|n't) exist|no such file|not ?found)/is

/** The network errors of Go, OpenSSH and rclone. */
export const NO_CONNECTION =
  /dial (?:tcp|udp)|connection (?:refused|reset|timed out)|no route to host|network is unreachable|i\/o timeout|could not resolve hostname/i

/** The errors of Go, OpenSSH and restic's SFTP client for a connection that has ended. */
const ENDED_CONNECTION =
  /connection (?:lost|closed)|closed by remote host|broken pipe|ssh command exited|unable to start the sftp session|server \S+ not responding|TLS handshake timeout|closed network connection|(?<=": )(?:unexpected )?EOF/i

/** Matches a server's answer that a pack file is gone. */
const MISSING_PACK = /<data\/.*(?:not exist|no such file)/

/** Matches OpenSSH's errors for a login that would need a prompt. */
export const NO_SSH_LOGIN = /Permission denied \([\w,@.-]+\)|Host key verification failed/

/** The error of `restic dump` for an extended attribute whose name a tar header cannot hold. */
export const UNENCODABLE_HEADER = 'cannot encode header'

/** Matches the errors for a full disk or an exhausted quota, including the HTTP status of rest-server. */
export const NO_SPACE = /no space left on device|(?:quota|cap)[ _]?exceeded|507 Insufficient Storage/i

/** Matches restic's errors for a file that it could not store. */
const FAILED_UPLOAD = /Save\(<(?:data|index|snapshot)\/|client\.PutObject/

/** Matches the reasons for a failed upload that free space would not cure. */
const UNRELATED_TO_SPACE =
  /create lock|permission denied|time(?:d )?out|\b(?:429|50[0234])\b(?!\.)|unavailable|internal (?:server )?error|try again|request rate/i

/** Matches one frame of a Go stack trace: a function, and its indented source line. */
const STACK_FRAME = /^(?:goroutine \d+ .*\n)?.*\n\t.*\.(?:go|s):\d+.*\n?/gm

/** Matches restic's error for a repository that another process has locked. */
export const LOCKED = /`unlock` command/

/**
 * Matches the error of restic 0.15 and later for a lock file that it cannot read, as a power cut leaves one. The rest
 * of that line looks like `UNREADABLE`, but says nothing about any backup.
 */
export const BROKEN_LOCK = /invalid lock file/

/**
 * Matches restic's errors for damaged or missing data. Ignores "unexpected EOF" in retry messages, where it may just
 * mean a dropped connection.
 */
export const UNREADABLE =
  /ciphertext verification failed|nonce is invalid|decompressing blob|not found in (?:repository|index)|(?:invalid|wrong) data returned|returned invalid hash|<data\/.*(?:not exist|no such file|file is too short)|(?:ReadFull\(<data\/\w+>\)|StreamPack: ReadFull): unexpected EOF/

/** Matches an `UNREADABLE` index file. It stops every read, but restic can rebuild it, and no backup has lost data. */
export const UNREADABLE_INDEX = /<index\/[\da-f]+>/

/** Matches the output of a `restic check` that found damage. Any other failure means that the check could not run. */
export const FOUND_DAMAGE =
  /Fatal: (?:repository contains errors|LoadIndex returned errors)|^pack [\da-f]+: (?:does not exist|unexpected file size)/m

/** Matches the output of a `restic check` that could not load an index, and so checked nothing else. */
export const BROKEN_INDEX = /error loading index|LoadIndex returned errors|repository index is damaged/

/**
 * Matches `restic check` errors about a damaged pack, index or snapshot file. Does not match errors about snapshots that
 * have lost data.
 */
export const BROKEN_FILE = new RegExp(
  `^pack [\\da-f]{8}|Pack ID does not match|ciphertext verification failed|nonce is invalid|invalid data returned|failed to load snapshot|${BROKEN_INDEX.source}`,
  'm',
)

/**
 * Matches the lines in which `restic check` names damage. Its output ends with repair commands that delete data, and a
 * message must not quote those. For unknown damage, the sentence before those commands matches.
 */
export const DAMAGE_CAUSE = new RegExp(
  `${BROKEN_FILE.source}|${UNREADABLE.source}|^The repository contains damaged pack files`,
)

/**
 * Matches the `restic check` errors for a pack file that holds different data than the index says. Such a pack may be
 * forged, even if its own checksum is valid.
 */
const FORGED_PACK = /pack ([\da-f]{8})[\da-f]* contains \d+ errors.*(?:Blob ID does not match|wrong data returned)/g

/**
 * Returns the words in restic's stderr that show a lost connection, if any. Its other errors then prove no damage,
 * because an interrupted download looks like a truncated file.
 */
export function lostConnectionIn(stderr: string): string | undefined {
  if (MISSING_PACK.test(stderr) || NO_SSH_LOGIN.test(stderr)) return undefined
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
