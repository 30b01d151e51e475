import {okAsync, type ResultAsync} from 'neverthrow'
import {dictionary} from '../../../../domain/dictionary.js'
import type {Failure} from '../../../../domain/failure.js'
import type {ByteString} from '../../../core/programs/tar-format.js'
import {quote, runCommand} from './host.js'
import type {RestoreSite} from './survey.js'
import {shortChecksum, type DesiredFile, type Tree} from './tree.js'

/** Maximum number of files for one sha256sum process. */
const BATCH_FILES = 200
/** The time limit of a batch is this many seconds, plus the time that its bytes take at the slowest expected speed. */
const BATCH_SECONDS = 30
const MIN_BYTES_PER_SECOND = 1_000_000
const ESCAPES = dictionary<string>({n: '\n', r: '\r'})

/**
 * Sets the state of files that seemed the same to `different` if their contents are. The host computes the checksums,
 * so that no contents cross the network. Fails like `runCommand`.
 */
export function compareChecksums(
  site: RestoreSite,
  tree: Tree,
  isRead: (file: DesiredFile) => boolean,
): ResultAsync<void, Failure> {
  const candidates: ByteString[] = []
  for (const [path, wanted] of tree) {
    if (wanted.state !== 'same' || wanted.type !== 'file' || wanted.size === 0 || !isRead(wanted)) continue

    wanted.state = 'different'
    candidates.push(path)
  }

  if (candidates.length === 0) return okAsync()

  // A file that becomes a FIFO would block sha256sum forever. A file without a checksum counts as changed.
  function* input(): Generator<ByteString> {
    // Fail if a program is missing, instead of replacing every file.
    yield 'timeout --foreground 60 sha256sum /dev/null\n'
    for (let start = 0; start < candidates.length; start += BATCH_FILES) {
      const paths = candidates.slice(start, start + BATCH_FILES)
      const bytes = paths.reduce((sum, path) => sum + (tree.get(path)!.size ?? 0), 0)
      const seconds = BATCH_SECONDS + Math.ceil(bytes / MIN_BYTES_PER_SECOND)
      yield `timeout --foreground ${seconds} sha256sum ${paths.map((path) => quote(path)).join(' ')} || :\n`
    }
  }

  const action = `read the files of ${site.service}`
  return runCommand(site, {action, words: ['sh', '-e'], input: input(), separator: '\n'}, (line) => {
    const [, escaped, checksum = '', name = ''] = /^(\\?)([\da-f]{64}) .(.*)$/s.exec(line) ?? []
    const path = escaped ? name.replaceAll(/\\(.)/g, (_match, letter: string) => ESCAPES[letter] ?? letter) : name
    const wanted = tree.get(path)
    if (wanted?.content === shortChecksum(Buffer.from(checksum, 'hex'))) wanted.state = 'same'
  })
}
