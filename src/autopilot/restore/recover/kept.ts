/** Files that survived a disaster. A recovery leaves them alone, and judges them by the rules for a new backup. */

import {err, ok, okAsync, Result, safeTry, type ResultAsync} from 'neverthrow'
import {defined} from '../../../domain/defined.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {homelab, prose} from '../../../domain/text/advice.js'
import {isDataLoss} from '../../backup/catalog/findings.js'
import {shortBackupId} from '../../backup/catalog/selection.js'
import {inspect} from '../../backup/changes/inspection.js'
import {isWithinAny} from '../../backup/changes/paths.js'
import {readFileList} from '../../backup/lookup.js'
import {RestoreRuns} from '../../backup/restore.js'
import type {Autopilot} from '../../core/autopilot.js'
import {outermost} from '../../core/programs/paths.js'
import {toBytes, toText} from '../../core/programs/tar-format.js'
import type {Component} from '../../core/settings/component.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import type {Backup, FileEntry, Hold} from '../../core/state/catalog-records.js'
import {listHost} from '../../platforms/files/in-place/survey.js'
import {restoreCommand} from './backups.js'
import {writtenPaths} from './hosts.js'
import {movedPath} from './moves.js'
import type {PlannedService, StepResult} from './types.js'

/** What kept files lack, and the command that brings it back. */
type Loss = Required<Pick<StepResult, 'hint' | 'problem'>>

interface Survivor {
  readonly autopilot: Autopilot
  readonly service: ServiceSettings
  readonly backup: Backup
}

interface Contents {
  readonly components: readonly Component[]
  readonly files: readonly FileEntry[]
}

/** True if the data of a service consists of folders, which can be compared with a backup. */
export function hasFolders({drivers}: Autopilot, service: ServiceSettings): boolean {
  const {asNewGuest, partInPlace} = drivers.source(service).capabilities
  return partInPlace === true && !asNewGuest
}

/**
 * Returns the empty folders that a recovery fills beside the kept ones. A Docker project has none, because it comes
 * back only as a whole.
 */
export function foldersToFill({autopilot, backup, service}: Survivor, empty: readonly string[]): string[] {
  if (autopilot.drivers.source(service).capabilities.startsService) return []

  const stored = (backup.components ?? []).filter(({files = 0}) => files > 0).map(({name}) => name)
  return outermost(stored.filter((name) => empty.includes(movedPath(name, service.movedPaths))))
}

/**
 * Keeps the files of a service, fills its empty folders, and compares the result with the backup. Returns the failures
 * of that restore.
 */
export function keepFiles(
  {
    autopilot,
    planned,
    run,
    service,
  }: Omit<Survivor, 'backup'> & {readonly planned: PlannedService; readonly run: string},
  backup: Backup,
  empty: readonly string[],
): ResultAsync<StepResult, Failure> {
  const survivor = {autopilot, service, backup}
  const missing = foldersToFill(survivor, empty)
  return safeTry(async function* () {
    const order = {from: backup, inPlace: false, missing, allowsOtherDisk: true, skipsHealthCheck: true} as const
    if (missing.length > 0) yield* await autopilot.part(RestoreRuns).restore(service, order)

    const loss = await findLoss(survivor, [], run)
    const filled = missing.map((folder) => movedPath(folder, service.movedPaths))
    const message = `the existing files were kept${filled.length === 0 ? '' : `, and ${filled.join(', ')} restored`}`
    const problem = filled.length === 0 ? undefined : planned.problem
    const held = loss && {run: backup.run, time: backup.time}
    return ok<StepResult>({message, isKept: true, isCompared: true, ...defined({problem, held}), ...loss})
  })
}

/**
 * Compares the files on the host with a backup, by their sizes and modification times. A comparison that fails counts
 * as a loss.
 * @param filled the folders that will be restored, by their paths in the backup
 * @param run the ID of the recovery, to count the rows of databases too. That runs the service's hooks, so a plan omits it.
 */
export function findLoss(survivor: Survivor, filled: readonly string[], run?: string): Promise<Loss | undefined> {
  const {autopilot, backup, service} = survivor
  const moved = (path: string): string => movedPath(path, service.movedPaths)
  const components = (backup.components ?? []).map((component) => ({
    ...component,
    name: moved(component.name),
    ...defined({paths: component.paths?.map(moved)}),
  }))
  const hasDatabases = components.some(isDatabase)
  const restore = prose`To restore the backup, which moves newer files aside: ${restoreCommand(service.name, backup.id)}`
  const inPlace = prose`If this change was intended, keep the data, and acknowledge the notice of the next backup. ${restore}`
  const compared = safeTry(async function* () {
    const listed = yield* readFileList(autopilot, service, backup)
    const before = {components, files: listed.map((file) => comparable({...file, path: moved(file.path)}))}
    const folders = outermost(writtenPaths(service, backup))
    const live = yield* liveFiles(survivor, folders, before.files)
    const toFill = filled.map(moved)
    // Dumps exist only in the backup, and empty folders are about to be filled from it.
    const taken = before.files.filter(({path}) => !isWithinAny(path, folders) || isWithinAny(path, toFill))
    const files = [...taken, ...live]

    const problem = lossBetween(survivor, before, {components, files}) ?? unrelatedText(before.files, files, folders)
    if (problem !== undefined) {
      const isWhole = hasDatabases || autopilot.drivers.source(service).capabilities.startsService === true
      const remaining = isWhole
        ? problem
        : lossBetween(survivor, before, {components, files: [...before.files, ...live]})
      const command = homelab`autopilot restore ${service.name} --backup ${shortBackupId(backup.id)}`
      return ok({problem, hint: remaining === undefined ? prose`To put back the missing files: ${command}` : inPlace})
    }

    if (run === undefined || !hasDatabases) return ok(undefined)

    const counted = yield* countRows(survivor, components, run)
    const lostRows = lossBetween(survivor, before, {components: counted, files})
    return ok(lostRows === undefined ? undefined : {problem: lostRows, hint: inPlace})
  })
  return compared.match(
    (loss) => loss,
    ({message}) => ({
      problem: `cannot compare the existing data with the backup: ${message}`,
      hint: prose`If ${service.name} is stopped, start it and run this recovery again. ${restore}`,
    }),
  )
}

/** Returns the first loss that a new backup would report. Of two files with the same path, the later one counts. */
function lossBetween({autopilot, backup, service}: Survivor, before: Contents, after: Contents): string | undefined {
  const receipt = {...backup, components: before.components}
  const files = [...new Map(after.files.map((file) => [file.path, file])).values()]
  const {findings} = inspect({
    // An exclude pattern does not show that the files which it matches have survived.
    service: {...service, exclude: []},
    current: {run: '', time: autopilot.timing.now(), sizeBytes: 0, warnings: [], components: after.components, files},
    previous: {receipt, files: before.files},
    earlier: [receipt],
    findings: [],
  })
  return findings.find(({code, holds = []}) => holds.length > 0 || isDataLoss({kind: code}))?.message
}

/** The usual rules take a few other files for replacements, but a service without any of its own has not survived. */
function unrelatedText(
  stored: readonly FileEntry[],
  files: readonly FileEntry[],
  folders: string[],
): string | undefined {
  const own = stored.filter(({path, type}) => type === 'file' && isWithinAny(path, folders))
  const paths = new Set(files.map(({path}) => path))
  return own.length === 0 || own.some(({path}) => paths.has(path)) ? undefined : 'no file of the backup is there'
}

/**
 * Replaces the databases among the components with their present state. Fails with `check-failed` if the rows of one
 * cannot be counted, because a newly installed server would pass for the old one.
 */
function countRows(
  {autopilot, backup, service}: Survivor,
  components: readonly Component[],
  run: string,
): ResultAsync<Component[], Failure> {
  const captured = autopilot.drivers.source(service).capture({run, earlier: [backup]}, () => okAsync())
  return captured.andThen(({cleanupFailure, components: present}) => {
    if (cleanupFailure !== undefined) return err(cleanupFailure)

    const counted = components.map((old): Result<Component, Failure> => {
      if (!isDatabase(old)) return ok(old)

      const current = present.find(({name}) => name === old.name)
      const isCounted = current?.database?.rows !== undefined || old.database?.rows === undefined
      if (current !== undefined && isCounted) return ok(current)
      return fail('check-failed', `${old.name} is missing, damaged or not running`)
    })
    return Result.combine(counted)
  })
}

/** Keeps a backup from being pruned until a new backup has been compared with it, which then reports the loss. */
export function holdBackup({catalog}: Autopilot, service: string, held: Hold): void {
  const history = catalog.history(service)
  const others = (history?.baselines ?? []).filter(({run}) => run !== held.run)
  catalog.saveHistory(service, {...history, baselines: [...others, held]})
}

function isDatabase({database, leftOut}: Component): boolean {
  return database !== undefined && leftOut === undefined
}

/** Drops the checksum and the fraction of a second, which only some lists have. */
function comparable({modifiedAt, path, sizeBytes, type}: FileEntry): FileEntry {
  return {path, type, ...defined({sizeBytes, modifiedAt: modifiedAt && Math.floor(modifiedAt)})}
}

function liveFiles(
  {autopilot, service}: Survivor,
  folders: readonly string[],
  stored: readonly FileEntry[],
): ResultAsync<FileEntry[], Failure> {
  const directories = new Set(stored.filter(({type}) => type === 'directory').map(({path}) => path))
  const files: FileEntry[] = []
  // The slash follows a folder that is a symbolic link.
  const roots = folders.map((folder) => ({path: toBytes(directories.has(folder) ? `${folder}/` : folder)}))
  const site = {host: service.host, programs: autopilot.programs, service: service.name, roots, protectedPaths: []}
  return listHost(site, ({mtime, path, size, type}) => {
    if (type === 'file' || type === 'directory' || type === 'symlink') {
      files.push(comparable({path: toText(path).replace(/\/$/, ''), type, sizeBytes: size, modifiedAt: Number(mtime)}))
    }
  }).map(() => files)
}
