import {err, ok, safeTry, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../../domain/failure.js'
import {isNewer, isTrusted, shortBackupId} from '../../backup/catalog/selection.js'
import {reachableBackups} from '../../backup/lookup.js'
import {previewRestore} from '../../backup/restore-preview.js'
import type {Autopilot} from '../../core/autopilot.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import type {Backup, FileEntry} from '../../core/state/catalog-records.js'
import {unknownText} from '../../platforms/files/in-place/lossy-files.js'
import {anyReplica} from '../../platforms/files/replicas.js'
import {entriesIn, type FolderEntry} from './folders.js'

export interface DeletedEntry extends FolderEntry {
  /** False for a folder that still exists, but lacks some of its files. */
  readonly isGone: boolean
  /** Number of deleted files, not counting directories. */
  readonly files: number
}

/** The entries of one folder that a backup can put back. */
export interface DeletedEntries {
  readonly backup: Backup
  readonly entries: readonly DeletedEntry[]
}

export interface DeletedFiles {
  /** Newest first, starting with the requested backup. Each file is listed only for the newest backup that has it. */
  readonly found: readonly DeletedEntries[]
  /** Number of older backups that were not searched. */
  readonly unsearched: number
  readonly warnings: readonly string[]
}

interface Search {
  readonly backup: Backup
  /** Absolute path in the backup. */
  readonly folder: string
  /** False to search only the previous backup and those held for a finding, because each search lists the folder. */
  readonly isThorough: boolean
}

/**
 * Finds the files of a folder that are in a backup or an earlier one, but no longer on the host. Returns the failures of
 * `previewRestore` for the requested backup, such as `not-supported` for a guest.
 */
export function findDeleted(
  autopilot: Autopilot,
  service: ServiceSettings,
  {backup, folder, isThorough}: Search,
): ResultAsync<DeletedFiles, Failure> {
  const seen = new Set<string>()
  const warnings: string[] = []
  const search = (from: Backup): ResultAsync<DeletedEntries, Failure> =>
    previewRestore(autopilot, service, {from, inPlace: false, missing: [folder]}, true)
      .andTee(({missing}) => missing?.unknown && from === backup && warnings.push(unknownText(missing.unknown)))
      .map(({missingEntries = []}) => [...missingEntries])
      .orElse((failed) => (failed.kind === 'not-found' ? ok([]) : err(failed)))
      .map((missing) => {
        const entries = entriesOf(folder, missing, seen)
        for (const {path} of missing) seen.add(path)
        return {backup: from, entries}
      })

  const older = reachableBackups(autopilot, service, []).filter((other) => isTrusted(other) && isNewer(backup, other))
  const searched = older.filter(
    ({heldBy = []}, index) => isThorough || index === 0 || heldBy.some((holder) => holder !== 'baseline'),
  )
  return safeTry(async function* () {
    const found = [yield* search(backup)]
    const read = anyReplica(autopilot, service, (text) => warnings.push(text))
    for (const other of searched) {
      const result = await read(other, search)
      if (result.isOk()) found.push(result.value)
      else warnings.push(`cannot search the backup ${shortBackupId(other.id)}: ${result.error.message}`)
    }

    return ok({found, unsearched: older.length - searched.length, warnings})
  })
}

function entriesOf(folder: string, missing: readonly FileEntry[], seen: ReadonlySet<string>): DeletedEntry[] {
  const start = folder === '/' ? '/' : `${folder}/`
  const gone = new Set(missing.map(({path}) => path))
  const counts = new Map<string, number>()
  const {add, sorted} = entriesIn(folder)
  for (const file of missing) {
    if (seen.has(file.path)) continue

    add(file)
    const [name = ''] = file.path.slice(start.length).split('/', 1)
    if (file.type !== 'directory') counts.set(name, (counts.get(name) ?? 0) + 1)
  }

  return sorted().map((entry) => ({...entry, isGone: gone.has(start + entry.name), files: counts.get(entry.name) ?? 0}))
}
