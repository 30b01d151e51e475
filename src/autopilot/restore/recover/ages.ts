/** Finds out whether a partial recovery would put a database and its application's files at different ages. */

import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {compact} from '../../../domain/compact.js'
import type {Failure} from '../../../domain/failure.js'
import {homelab, prose, type Prose} from '../../../domain/text/advice.js'
import {counted} from '../../../domain/text/lines.js'
import {isWithinAny} from '../../backup/changes/paths.js'
import {quotedPath} from '../../backup/changes/wording.js'
import {toBytes} from '../../core/programs/tar-format.js'
import type {FileEntry} from '../../core/state/catalog-records.js'
import {
  changedDatabases,
  isWritten,
  newerDatabaseText,
  type StoredDatabase,
} from '../../platforms/files/in-place/ages.js'
import {excludedBy} from '../../platforms/files/in-place/exclusions.js'
import {databaseOf, innermost} from '../../platforms/files/in-place/tree.js'
import {kindOf} from '../../platforms/service-kinds.js'
import {inPlaceRestoreCommand} from './backups.js'
import {movedPath} from './moves.js'
import {isSurviving, type SplitSubject} from './split.js'
import type {Loss, Split} from './types.js'

export interface HostFile extends FileEntry {
  /** When its contents or metadata last changed, in ms since 1970. Unlike `modifiedAt`, no program can backdate it. */
  readonly changedAt: number
}

export interface DataInventory {
  readonly databases: readonly StoredDatabase[]
  /** The files of the backup. */
  readonly stored: readonly FileEntry[]
  /** The surviving files, by their paths in the backup. */
  readonly live: readonly HostFile[]
}

/**
 * Returns why a service must stay stopped, and the ways to go on: its restored database is older than surviving files,
 * or its restored files are older than a surviving database. Fails like `changedDatabases`.
 */
export function findAgeConflict(
  subject: SplitSubject,
  split: Split,
  inventory: DataInventory,
): ResultAsync<Loss | undefined, Failure> {
  return safeTry(async function* () {
    const conflict =
      olderDatabase(subject, split, inventory) ??
      unknownAge(subject, split, inventory) ??
      (yield* newerDatabase(subject, split, inventory))
    // The recovery keeps a reboot from starting containers and systemd units.
    if (conflict === undefined || ['docker', 'systemd'].includes(subject.service.type)) return ok(conflict)
    return ok({...conflict, hint: prose`Decide before the next reboot, which may start it.\n${conflict.hint}`})
  })
}

/**
 * Advises how to get back only some surviving paths. Undefined if nothing else has survived, or if moving them away
 * would take other survivors along.
 * @param files paths in the backup that lie in these survivors
 */
export function moveAwayAdvice({service}: SplitSubject, split: Split, files: readonly string[]): Prose | undefined {
  const {moves, survivors, unsaved} = split
  const paths = [...new Set(compact(files.map((file) => innermost(file, new Set(survivors)))))]
  const others = [...survivors, ...unsaved].filter((path) => !paths.includes(path))
  if (paths.length === 0 || others.length === 0 || others.some((path) => isWithinAny(path, paths))) return undefined

  const names = paths.map((path) => quotedPath(movedPath(path, moves))).join(' and ')
  const move = `move everything in ${names} to another folder, and run this recovery again`
  return kindOf(service).power
    ? prose`stop it with ${homelab`autopilot stop ${service.name}`}. Then ${move}`
    : `stop the application, ${move}`
}

function restoredDatabase(split: Split, {databases}: DataInventory): StoredDatabase | undefined {
  return databases.find(({path}) => !isSurviving(path, split) && !isWithinAny(path, split.detached ?? []))
}

function olderDatabase(subject: SplitSubject, split: Split, inventory: DataInventory): Loss | undefined {
  const {moves, survivors, unsaved} = split
  const database = restoredDatabase(split, inventory)
  const newer = database === undefined ? [] : findNewerFiles(subject, split, inventory)
  const [example] = newer
  if (database === undefined || example === undefined) return undefined

  const folder = movedPath(innermost(example.path, new Set([...survivors, ...unsaved]))!, moves)
  const files = `${counted(newer.length, 'newer file')}, such as ${quotedPath(movedPath(example.path, moves))}`
  return {
    problem: `the restored database (${database.name}) is older than the surviving files in ${folder}. The application may ignore or delete ${files}`,
    hint: prose`Copy the newer files to a safe place, so that you can import them again. Then ${startAdvice(subject)}`,
  }
}

function unknownAge(subject: SplitSubject, split: Split, inventory: DataInventory): Loss | undefined {
  const volumes = (split.detached ?? []).filter((path) => isWritten(path, subject))
  if (volumes.length === 0 || split.restored.length === 0) return undefined

  const hint = prose`Copy the newer files of that volume to a safe place, or take a snapshot on the NAS. Then ${startAdvice(subject)}`
  const restored = restoredDatabase(split, inventory)
  if (restored !== undefined) {
    return {
      problem: `${volumes[0]} was kept, and may be newer than the restored data. The application may ignore or delete files that its database (${restored.name}) does not match`,
      hint,
    }
  }

  const kept = inventory.databases.find(({path}) => isWithinAny(path, volumes))
  if (kept === undefined) return undefined
  return {
    problem: `the database (${kept.name}) was kept with its volume, and may be newer than the restored data. It may know files that are gone`,
    hint,
  }
}

function newerDatabase(
  subject: SplitSubject,
  split: Split,
  inventory: DataInventory,
): ResultAsync<Loss | undefined, Failure> {
  const {backup, service} = subject
  const {moves} = split
  return safeTry(async function* () {
    const folder = restoredDataFolder(subject, split, inventory.stored)
    if (folder === undefined) return ok(undefined)

    const surviving = inventory.databases.filter(({path}) => isSurviving(path, split))
    const changed = yield* changedDatabases(subject, surviving, (path) => movedPath(path, moves))
    if (changed.length === 0) return ok(undefined)

    // Restoring the whole service is simpler, but would rewind the other survivors too.
    const paths = changed.map(({path}) => path)
    const isOther = ({path}: FileEntry) => isSurviving(path, split) && !isWithinAny(databaseOf(path) ?? path, paths)
    const moveAway = findNewerFiles(subject, split, inventory).some(isOther) && moveAwayAdvice(subject, split, paths)
    const restore = moveAway || prose`run ${inPlaceRestoreCommand(service.name, backup.id)}`
    const isNew = paths.some((path) => isWithinAny(path, split.replaced ?? []))
    const origin = isNew ? '. That database is in a new directory, so it may be newly created' : ''
    return ok({
      problem: newerDatabaseText(changed[0]!, movedPath(folder, moves)) + origin,
      hint: prose`To restore the database too, ${restore}\nTo keep the newer database, ${startAdvice(subject)}`,
    })
  })
}

/** Returns a folder that gets files from a backup, and that the application writes to. */
function restoredDataFolder(subject: SplitSubject, split: Split, stored: readonly FileEntry[]): string | undefined {
  const {restored, shared, survivors} = split
  const written = [...restored, ...shared.map(({path}) => path)].filter((path) => isWritten(path, subject))
  const separate = new Set([...restored, ...shared.map(({path}) => path), ...survivors])
  for (const {path, type} of written.length === 0 ? [] : stored) {
    const folder = innermost(path, separate)
    if (type !== 'directory' && folder !== undefined && folder !== path && written.includes(folder)) return folder
  }

  return undefined
}

/** Returns the files that were added or changed after the backup. For an excluded file, only its change time can tell. */
function findNewerFiles(
  {backup, service}: SplitSubject,
  {survivors, unsaved}: Split,
  {live, stored}: DataInventory,
): HostFile[] {
  const saved = new Map(stored.map((file) => [file.path, file]))
  const roots = survivors.map((path) => ({name: toBytes(path), path: toBytes(path)}))
  const matchesPattern = excludedBy(service.exclude, roots)
  return live.filter(({changedAt, modifiedAt, path, sizeBytes, type}) => {
    if (type !== 'file') return false

    const old = saved.get(path)
    if (old !== undefined) return old.type === 'file' && (old.sizeBytes !== sizeBytes || old.modifiedAt !== modifiedAt)

    const isExcluded = isWithinAny(path, unsaved) || matchesPattern(toBytes(path))
    return !isExcluded || changedAt > backup.time
  })
}

function startAdvice({service}: SplitSubject): Prose {
  if (kindOf(service).power) return prose`start it: ${homelab`autopilot start ${service.name}`}`
  return prose`start the application, and confirm that with a backup: ${homelab`autopilot backup run ${service.name}`}`
}
