import path from 'node:path'
import {err, ok, okAsync, safeTry, type ResultAsync} from 'neverthrow'
import {defined} from '../../../domain/defined.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {homelab, prose} from '../../../domain/text/advice.js'
import {formatSize} from '../../../domain/text/size.js'
import {pathsOf} from '../../backup/changes/components.js'
import {
  changesBetween,
  countsText,
  totalsByFolder,
  totalsOf,
  type ChangeTotals,
  type FileChange,
  type FolderChanges,
} from '../../backup/changes/diff.js'
import {FileStore} from '../../backup/changes/file-store.js'
import {FileTable} from '../../backup/changes/file-table.js'
import {readTable} from '../../backup/inspect.js'
import {searchBackups, targetOf} from '../../backup/lookup.js'
import type {Autopilot} from '../../core/autopilot.js'
import type {FileQuery} from '../../core/drivers/destination.js'
import {METADATA_FOLDER} from '../../core/drivers/metadata.js'
import {collectGarbage, collecting} from '../../core/programs/garbage.js'
import {isWithin} from '../../core/programs/paths.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import type {Backup} from '../../core/state/catalog-records.js'
import {onlyReplica, type ReplicaReader} from '../../platforms/files/replicas.js'
import {listFiles} from '../../platforms/files/restore-part.js'
import {candidatePaths} from './listing.js'

export interface BackupDiff {
  /** Undefined if there is no earlier backup, so that all files count as added. */
  readonly earlier: Backup | undefined
  readonly later: Backup
  /** Sorted by path. */
  readonly files: readonly FileChange[]
  readonly totals: ChangeTotals
  byFolder(): FolderChanges[]
}

interface DiffRequest extends Pick<BackupDiff, 'earlier' | 'later'> {
  /** The only file or folder to compare. It may be relative to one of the service's folders. */
  readonly wanted?: string | undefined
  readonly reader?: ReplicaReader
}

/**
 * Returns the backup before another one, or undefined if there is none. For a copy, only its destination is searched.
 * Returns the other failures of `searchBackups`.
 */
export function backupBefore(
  autopilot: Autopilot,
  service: ServiceSettings,
  {place, time}: Backup,
): ResultAsync<Backup | undefined, Failure> {
  return searchBackups(autopilot, service, {before: time - 1, ...defined({from: place})})
    .map(({newest}): Backup | undefined => newest)
    .orElse((failed) => (failed.kind === 'not-found' ? ok(undefined) : err(failed)))
}

/**
 * Compares the file lists of two backups. The result names the replicas that were read. Fails like `listFiles`, and with
 * `not-found` if neither has the wanted path.
 */
export function diffBackups(
  autopilot: Autopilot,
  service: ServiceSettings,
  {reader = onlyReplica, wanted, ...chosen}: DiffRequest,
): ResultAsync<BackupDiff, Failure> {
  const paths = wanted === undefined ? undefined : candidatePaths(service, chosen.later, {wanted})
  const store = new FileStore()
  function read(replica: Backup): ResultAsync<[Backup, FileTable], Failure> {
    const list = (query: FileQuery) => listFiles(autopilot, service, replica, {...query, ...defined({paths})})
    return readTable(list, store).map((table) => [replica, table])
  }

  return safeTry(async function* () {
    const [later, after] = yield* reader(chosen.later, read)
    collectGarbage()
    const [earlier, before] = chosen.earlier ? yield* reader(chosen.earlier, read) : [undefined, new FileTable(store)]
    const scope = paths === undefined ? '/' : paths.find((folder) => hasPath(after, folder) || hasPath(before, folder))
    if (scope === undefined) {
      return fail('not-found', `the compared backups of ${service.name} do not contain ${wanted}`, {
        hint: prose`To search all backups: ${homelab`autopilot backup find ${path.basename(wanted!)} ${service.name}`}`,
      })
    }

    // The lists may come from a cache, so damage can show only now.
    const modified = yield* reader(later, (replica) => modifiedFiles(autopilot, service, {earlier, later: replica}))
    const files: FileChange[] = []
    for (const file of collecting(changesBetween(before, after, modified))) {
      if (isWithin(file.path, scope)) files.push(file)
    }

    files.sort((a, b) => (a.path < b.path ? -1 : 1))
    const roots = wanted === undefined ? sourceFolders(service, later) : [scope]
    return ok({earlier, later, files, totals: totalsOf(files), byFolder: () => totalsByFolder(files, roots)})
  })
}

/** Returns the totals as a sentence without its full stop. */
export function totalsText(totals: ChangeTotals): string {
  const {growthBytes, newBytes} = totals
  return `${countsText(totals)}: ${formatSize(newBytes)} of new data, total size ${growthText(growthBytes)}`
}

/** Formats a change of size with its sign. */
export function growthText(bytes: number): string {
  return `${bytes < 0 ? '-' : '+'}${formatSize(Math.abs(bytes))}`
}

function hasPath(table: FileTable, folder: string): boolean {
  for (const entry of table) if (isWithin(entry.path, folder)) return true
  return false
}

function sourceFolders({paths}: ServiceSettings, {components = []}: Backup): string[] {
  const stored = components.flatMap((component) => pathsOf(component))
  return [...paths, ...stored.filter((folder) => path.isAbsolute(folder)), METADATA_FOLDER]
}

/** Asks the destination of both backups which contents differ. Returns undefined if it cannot tell, or need not. */
function modifiedFiles(
  autopilot: Autopilot,
  service: ServiceSettings,
  {earlier, later}: DiffRequest,
): ResultAsync<ReadonlySet<string> | undefined, Failure> {
  if (earlier === undefined || earlier.place !== later.place) return okAsync(undefined)
  return autopilot.drivers
    .destination(targetOf(autopilot, service, later))
    .andThen((destination) => destination.modifiedFiles?.(earlier, later) ?? ok(undefined))
}
