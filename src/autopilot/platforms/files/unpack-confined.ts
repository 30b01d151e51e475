import type {ResultAsync} from 'neverthrow'
import {failure, type Failure} from '../../../domain/failure.js'
import {quotedPath} from '../../backup/changes/wording.js'
import type {Stream} from '../../core/drivers/payload.js'
import type {Chunks} from '../../core/programs/streams.js'
import {ARCHIVE_END, readEntries, type TarEntry} from '../../core/programs/tar-entries.js'
import {toText, type ByteString} from '../../core/programs/tar-format.js'
import {absoluteName, unpackingProgram} from '../../core/programs/tar.js'
import {encodeEntry, extractFrom} from './in-place/contents.js'
import type {Host} from './in-place/host.js'
import {copyString, innermost, isPlainPath, parentOf} from './in-place/tree.js'

/**
 * Extracts a tar stream on a host in one pass, with full paths below `folder`. That folder must be empty, and closed to
 * other accounts. Fails with `refused` at the first entry that could reach outside it, and like `extractFrom`.
 * @param select returns the entry to write, or undefined to skip it
 */
export function unpackConfined(
  site: Host,
  stream: Stream,
  folder: string,
  select: (entry: TarEntry) => TarEntry | undefined,
): ResultAsync<void, Failure> {
  const symlinks = new Set<ByteString>()
  const directories = new Set<ByteString>()
  const isInside = (path: ByteString): boolean => isPlainPath(path) && innermost(parentOf(path), symlinks) === undefined
  let refusal: Failure | undefined

  async function* checkedEntries(bytes: Chunks): Chunks {
    for await (const {entry: stored, take} of readEntries(bytes)) {
      const entry = select(stored)
      // The root would change the permissions of the folder. A link is repeated if the backed-up paths overlap.
      if (entry === undefined || entry.path === '/' || symlinks.has(entry.path)) continue

      const {path, type} = entry
      const original = type === 'link' ? absoluteName(entry.link!) : path
      const isSymlink = type === 'symlink' || symlinks.has(original)
      // tar sets the attributes of a directory last, so no link may take its place.
      if (!isInside(path) || !isInside(original) || (isSymlink && directories.has(path))) {
        refusal = escapeFailure(path)
        throw new Error(refusal.message)
      }

      if (isSymlink) symlinks.add(copyString(path))
      if (type === 'directory') directories.add(copyString(path))

      yield* encodeEntry(type === 'link' ? {...entry, link: `.${original}`} : entry, take)
    }

    yield ARCHIVE_END
  }

  const unpacked = extractFrom(stream, checkedEntries, unpackingProgram(folder, site.host), site)
  return unpacked.mapErr((failed) => refusal ?? failed)
}

function escapeFailure(path: ByteString): Failure {
  return failure(
    'refused',
    `the backup contains ${quotedPath(toText(path))}, which could lead out of the target folder`,
    {
      hint: 'The backup may have been tampered with. Choose another one with --before, or restore other files with --path',
    },
  )
}
