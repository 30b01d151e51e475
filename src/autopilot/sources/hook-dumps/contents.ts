import {okAsync, ResultAsync} from 'neverthrow'
import type {Async} from '../../catalog/payload.js'
import type {Programs, RemoteHost} from '../../programs/program.js'
import {formatOf, isEmptyDump, isErrorMessage, type DumpFormat} from './formats.js'

const HEAD_BYTES = 2048
const TAIL_BYTES = 8192

/**
 * Shell code that defines the function `unpack`, which prints the decompressed contents of the file $1. If the file or
 * its decompressor is missing, the code prints only a NUL byte and exits.
 */
const UNPACK = String.raw`export LC_ALL=C; exec 2>/dev/null
file=$1
case $(od -An -tx1 -N6 <"$file" | tr -d ' ') in
  1f8b08*) tool=gzip ;;
  28b52ffd* | 502a4d18*) tool=zstd ;;
  fd377a585a00) tool=xz ;;
  425a683*) tool=bzip2 ;;
  04224d18*) tool=lz4 ;;
  *) tool=cat ;;
esac
if [ ! -r "$file" ] || ! command -v $tool >/dev/null; then printf '\0'; exit; fi
unpack() {
  case $tool in
    cat) cat ;;
    zstd) zstd -dc --memory=2048MB ;;
    *) $tool -dc ;;
  esac <"$file"
}`

/** Shell script that prints the name of the program that decompresses the file $1, and the file's first bytes. */
const HEAD = String.raw`${UNPACK}
printf '%s:%s\0' $tool "$(unpack | head -c ${HEAD_BYTES} | base64)"`

/**
 * Shell script that checks a database dump. It prints `damaged` if the dump is corrupt or cut off, and then the dump's
 * last bytes. A missing or outdated pg_restore or unzip does not count as damage.
 * $1: the dump file, $2: its format
 */
const TAIL = String.raw`${UNPACK}
case $2 in
  tar) unpack | tar -tf - >/dev/null || printf damaged ;;
  zip) if [ $tool = cat ]; then unzip -tqq -P '' /dev/stdin <"$file" >/dev/null; case $? in 2 | 3 | 9) printf damaged ;; esac; fi ;;
  pg-custom) unpack | pg_restore -f /dev/null 2>&1 | grep -Eq 'could not (read from input|uncompress)|unrecognized data block' && printf damaged ;;
  pg-dumpall) unpack | grep -aq '^-- PostgreSQL database cluster dump complete' || printf damaged ;;
esac
exec 3>&1
if [ $tool = cat ]; then
  last=$(tail -c ${TAIL_BYTES} <"$file" | base64)
else
  last=$({ unpack || printf damaged >&3; } | tail -c ${TAIL_BYTES} | base64)
fi
printf ':%s\0' "$last"`

const EMPTY = 'the dump is empty'
const INCOMPLETE = 'the dump is incomplete or damaged'
const NO_DUMP = 'the file contains an error message instead of a dump'

export interface Contents {
  readonly isCompressed: boolean
  /** The first bytes after decompression, with one character per byte. */
  readonly head: string
  readonly format?: DumpFormat | undefined
}

interface Host {
  readonly host: RemoteHost | undefined
  readonly programs: Programs
}

/**
 * Reads the first bytes of files. The result for a file is undefined if it is gone, or if the host cannot decompress
 * it. Passes on the failures of `Programs.run`.
 */
export function identify(paths: readonly string[], where: Host): Async<(Contents | undefined)[]> {
  const calls = paths.map((path) => [path])
  return runForEach(HEAD, calls, where).map((outputs) =>
    outputs.map(
      (output) => output && {isCompressed: output.word !== 'cat', head: output.bytes, format: formatOf(output.bytes)},
    ),
  )
}

export interface DumpToCheck {
  readonly path: string
  readonly contents: Contents
  /** True if this file was in a recognized dump format in an earlier backup. */
  readonly hadFormat: boolean
}

/**
 * Reads database dumps to the end, and returns an error message for each damaged one. The messages never quote a dump's
 * contents. Passes on the failures of `Programs.run`.
 */
export function findDamage(dumps: readonly DumpToCheck[], where: Host): Async<(string | undefined)[]> {
  const calls = dumps.map(({contents, path}) => [path, contents.format?.name ?? 'unknown'])
  return runForEach(TAIL, calls, where).map((outputs) =>
    outputs.map((output, index) => output && problemOf(dumps[index]!, output)),
  )
}

function problemOf({contents: {format, head}, hadFormat}: DumpToCheck, {bytes, word}: Output): string | undefined {
  if (word !== '') return INCOMPLETE
  if (isEmptyDump(head)) return EMPTY
  if (format !== undefined) return format.isComplete(bytes) ? undefined : INCOMPLETE
  // A dump tool might have written an error message instead of a dump. Suspect this only for short text files. Other
  // unrecognized files might be encrypted, or come from another program.
  const isShortText =
    head.length < HEAD_BYTES && !head.includes('\0') && !/^(?:-----BEGIN |age-encryption|Salted__)/.test(head)
  return isShortText && (hadFormat || isErrorMessage(head)) ? NO_DUMP : undefined
}

interface Output {
  readonly word: string
  readonly bytes: string
}

/**
 * Runs a shell script once for each list of arguments, over one connection to the host. Each run must print
 * `WORD:BASE64` or nothing, followed by a NUL byte.
 */
function runForEach(script: string, calls: readonly string[][], {host, programs}: Host): Async<(Output | undefined)[]> {
  if (calls.length === 0) return okAsync([])
  const args = ['-0', '-n', String(calls[0]!.length), 'sh', '-c', script, 'sh']
  const input = calls.flatMap((call) => call.map((word) => `${word}\0`)).join('')
  return new ResultAsync(programs.run({command: 'xargs', args, host}, {input})).map((text) => {
    const records = text.split('\0')
    return calls.map((_, index) => {
      const [word = '', encoded] = records[index]?.split(':') ?? []
      return encoded === undefined ? undefined : {word, bytes: Buffer.from(encoded, 'base64').toString('latin1')}
    })
  })
}
