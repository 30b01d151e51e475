import fs from 'node:fs'
import path from 'node:path'
import {pipeline} from 'node:stream/promises'
import {err, ok, ResultAsync, type Result} from 'neverthrow'
import {fail, type Failure} from '../../domain/failure.js'
import {sinkFailure, withCleanup, type Async, type Payload, type Stream} from '../catalog/payload.js'
import type {BackupPart} from '../catalog/restorer.js'
import {isWithin} from '../programs/compose-project.js'
import type {Programs} from '../programs/program.js'
import {subtreeOf} from '../programs/tar-subtree.js'
import type {ServiceSettings} from '../settings/settings.js'
import {freeBytes} from '../state/backup-folder.js'
import type {AutopilotState} from '../state/state.js'
import {query, tagged} from './paths.js'
import {discardFolder, processFolder, TEMPORARY} from './temporary.js'
import {foreignFile, tarOf, tryFiles} from './unpack.js'

/** The headers and the padding of a file in a tar archive usually need less. */
const OVERHEAD_BYTES = 4096

/** $0: the path to restore, other arguments: the directories above it */
const INSPECT = `for file in "$0-wal" "$0-journal"; do
if [ ! -d "$0" ] && [ -f "$file" ] && [ -s "$file" ]; then printf 'journal %s\\0' "$file"; fi
done
for folder; do
if [ -L "$folder" ]; then printf 'link %s\\0' "$folder"
elif [ ! -e "$folder" ]; then printf 'missing %s\\0' "$folder"; fi
done`

/** What a restore in place may write to. */
export interface Scope {
  readonly roots: readonly string[]
  /** Deleted directories above the roots, which get their owner and mode from the backup. */
  readonly missing: readonly string[]
}

/** Returns the tar archive of a backup, or of a part of it. Fails with `not-supported` if there is none. */
export function tarOfPart(payload: Payload, id: string, part: BackupPart | undefined): Result<Stream, Failure> {
  return tarOf(payload, id).map((stream) => {
    if (part === undefined) return stream
    const read: Stream['read'] = (sink) => stream.read((bytes) => sink(subtreeOf(bytes, part)))
    return stream.subtree?.(part.path) ?? {format: 'tar', read}
  })
}

/**
 * Narrows the folders of a service to one path. Fails with `refused` if the path is outside of them, if a symbolic link on the
 * host would redirect it, or if it is a database with a journal.
 */
export function scopeOf(
  chosen: string,
  serviceRoots: readonly string[],
  {host, name}: ServiceSettings,
  programs: Programs,
): Async<Scope> {
  // Links above the innermost root are part of the configuration.
  const [root] = serviceRoots.filter((folder) => isWithin(chosen, folder)).sort((a, b) => b.length - a.length)
  const roots = root === undefined ? serviceRoots.filter((folder) => isWithin(folder, chosen)) : [chosen]
  const parents = parentsOf(chosen).filter((folder) => root !== undefined && isWithin(folder, root))
  return query(INSPECT, [chosen, ...parents], host, programs).andThen((records) => {
    if (roots.length === 0) return err(foreignFile(chosen, name, 'Restore it to another folder with --to DIR'))
    const [journal] = tagged(records, 'journal')
    if (journal !== undefined) {
      return fail('refused', `cannot restore ${chosen} in place: SQLite would apply the changes in ${journal} to it`, {
        hint: `Stop ${name}. If the journal still exists then, move it to another folder`,
      })
    }

    const [link] = tagged(records, 'link')
    if (link === undefined) return ok({roots, missing: tagged(records, 'missing')})
    return fail('refused', `cannot restore ${chosen} in place: ${link} is a symbolic link now`, {
      hint: 'Remove the link first, or restore to another folder with --to DIR',
    })
  })
}

/** Returns the directories above an absolute path, from `/` downwards. */
export function parentsOf(file: string): string[] {
  const parent = path.dirname(file)
  return parent === file ? [] : [...parentsOf(parent), parent]
}

/**
 * Reads the archive of a part into a temporary file, so that `use` can check and extract it without reading the backup twice.
 * A part that would fill the disk is passed on as it is.
 */
export function withLocalCopy(
  stream: Stream,
  {files, sizeBytes}: BackupPart,
  {programs, state}: {readonly programs: Programs; readonly state: AutopilotState},
  use: (stream: Stream) => Async<void>,
): Async<void> {
  if (sizeBytes + files * OVERHEAD_BYTES > (freeBytes(TEMPORARY) ?? 0) / 2) return use(stream)
  return tryFiles(`write to ${TEMPORARY}`, () => processFolder(state)).andThen((folder) => {
    const file = path.join(folder, 'part.tar')
    const read: Stream['read'] = (sink) =>
      ResultAsync.fromPromise(sink(fs.createReadStream(file)), sinkFailure).map(() => [])
    const used = stream
      .read((bytes) => pipeline(bytes, fs.createWriteStream(file)))
      .andThen(() => use({format: 'tar', read}))
    return withCleanup(used, () => discardFolder(folder, programs))
  })
}
