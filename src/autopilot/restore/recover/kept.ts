/** Files that survived a disaster. A recovery leaves them alone, and judges them by the rules for a new backup. */

import {err, ok, okAsync, Result, safeTry, type ResultAsync} from 'neverthrow'
import {compact} from '../../../domain/compact.js'
import {defined} from '../../../domain/defined.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {warnOnFailure} from '../../../domain/minor-failure.js'
import {homelab, joinProse, prose, type Prose} from '../../../domain/text/advice.js'
import {counted} from '../../../domain/text/lines.js'
import {awakeTime} from '../../../domain/time/clock.js'
import {until} from '../../../domain/time/until.js'
import {isDataLoss} from '../../backup/catalog/findings.js'
import {shortBackupId} from '../../backup/catalog/selection.js'
import {inspect} from '../../backup/changes/inspection.js'
import {isWithinAny, parentOf, skipTest} from '../../backup/changes/paths.js'
import {incompleteDatabase} from '../../backup/changes/rows.js'
import {pathOfSubject, quotedPath} from '../../backup/changes/wording.js'
import {readFileList} from '../../backup/lookup.js'
import type {Autopilot} from '../../core/autopilot.js'
import {linkFreePaths, outermost} from '../../core/programs/paths.js'
import {toBytes, toText} from '../../core/programs/tar-format.js'
import type {Component} from '../../core/settings/component.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import type {Backup, FileEntry, Hold} from '../../core/state/catalog-records.js'
import {suspendRestarts} from '../../platforms/docker/restart-policy.js'
import {databasePath, storedDatabases} from '../../platforms/files/in-place/ages.js'
import {listHost} from '../../platforms/files/in-place/survey.js'
import {identitiesOf} from '../../platforms/files/roots.js'
import {suspendAtBoot} from '../../platforms/files/systemd-service.js'
import {kindOf} from '../../platforms/service-kinds.js'
import {findAgeConflict, moveAwayAdvice, type HostFile, type DataInventory} from './ages.js'
import {inPlaceRestoreCommand} from './backups.js'
import type {Note} from './cluster/types.js'
import {movedPath, type Moves} from './moves.js'
import {earlierRestore, splitOf} from './records.js'
import {isSurviving, needsRestore, type SplitSubject} from './split.js'
import type {Loss, Split, StepResult} from './types.js'

/** How long a database server that was just started may take to answer. It may have to recover from a crash. */
const SERVER_START_MS = 120_000
const SERVER_PAUSE_MS = 5000
/** So many of a backup's newest files must be missing before they suggest an older disk. Deleting one or two is normal. */
const MIN_NEWEST_FILES = 3

interface Counted {
  readonly components: readonly Component[]
  /** Warnings about the databases whose rows are unknown. */
  readonly manual: Note[]
}

interface Damage {
  readonly problem: string
  /** The damaged path or database, as the backup names it. */
  readonly name?: string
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
 * Compares the surviving files with a backup, by their sizes and modification times, and sets `loss`, `ageConflict`,
 * `replaced` and `rewound`. A comparison that fails counts as a loss.
 */
export function judgeSurvivors(subject: SplitSubject, split: Split): Promise<Split> {
  const {autopilot, backup, service} = subject
  const {detached = [], moves, survivors, unsaved} = split
  const judged = safeTry(async function* () {
    const listed =
      survivors.length + unsaved.length + detached.length === 0 ? [] : yield* readFileList(autopilot, service, backup)
    const stored = listed.map((file) => comparable(file))
    const databases = storedDatabases(backup, stored)
    const folders = databases.every(({path}) => isSurviving(path, split)) ? survivors : [...survivors, ...unsaved]
    const present = yield* listFiles(subject, outermost(folders), stored, moves)
    const live = present.filter(({path}) => isSurviving(path, {...split, survivors: folders}))

    const replaced = yield* findReplaced(subject, split)
    const loss = survivors.length === 0 ? undefined : findLoss(subject, {...split, replaced}, stored, live)
    const ageConflict = yield* findAgeConflict(subject, split, {databases, stored, live})
    const rewound = loss === undefined ? findRewound(subject, split, {databases, stored, live}) : undefined
    return ok({...split, replaced, loss, ageConflict, rewound})
  })
  return judged.match<Split>(
    (result) => result,
    (failed) => ({...split, loss: notCompared(subject, failed)}),
  )
}

/** Warns if the survivors are older than the backup. The rules for lost data miss that if little has changed since. */
function findRewound(subject: SplitSubject, split: Split, {databases, live, stored}: DataInventory): Note | undefined {
  const {service} = subject
  const isVolatile = skipTest(service.volatile ?? [], split.survivors, undefined)
  const saved = stored.filter(({path, type}) => type === 'file' && isSurviving(path, split) && !isVolatile(path))
  const times = new Map(live.map(({modifiedAt, path}) => [path, modifiedAt]))
  // An SQLite database keeps its latest changes in its write-ahead log, and its backup has the time of that log.
  const timeOf = (path: string): number => Math.max(times.get(path) ?? Infinity, times.get(`${path}-wal`) ?? 0)
  const older = saved.find(({modifiedAt = 0, path}) => timeOf(path) < modifiedAt)
  // A database deletes its own files all the time.
  const folders = databases.map(({path}) => path)
  const ordinary = saved.filter(({path}) => !isWithinAny(path, folders))
  const example = older ?? missingNewest(ordinary, live)
  if (example === undefined) return undefined

  const name = quotedPath(movedPath(example.path, split.moves))
  const evidence = older ? `it has a newer version of ${name}` : `its newest files are missing, such as ${name}`
  return {
    subject: service.name,
    message: `the kept files seem to be older than the backup: ${evidence}. The host may have been restored from an older backup`,
    hint: restoreHint(subject),
    kind: 'warning',
  }
}

/** Returns one of the files that are gone and newer than every unchanged file, if there are enough of them. */
function missingNewest(saved: readonly FileEntry[], live: readonly FileEntry[]): FileEntry | undefined {
  // A file that was moved or renamed keeps its size and time.
  const versionOf = ({modifiedAt, sizeBytes}: FileEntry): string => `${sizeBytes} ${modifiedAt}`
  const files = live.filter(({type}) => type === 'file')
  const versions = new Set(files.map(versionOf))
  const newestFirst = saved.toSorted((a, b) => (b.modifiedAt ?? 0) - (a.modifiedAt ?? 0))
  const unchanged = newestFirst.find((file) => versions.has(versionOf(file)))
  if (unchanged === undefined) return undefined

  // A folder with recent files may just have replaced them, as with logs or nightly exports.
  const isRecent = ({modifiedAt = 0}: FileEntry): boolean => modifiedAt > (unchanged.modifiedAt ?? Infinity)
  const active = new Set(files.filter(isRecent).map(({path}) => parentOf(path)))
  const missing = newestFirst.filter((file) => isRecent(file) && !active.has(parentOf(file.path)))
  return missing.length >= MIN_NEWEST_FILES ? missing[0] : undefined
}

/** Returns the survivors that are other directories than the backup has read, unless a recovery has created them. */
function findReplaced({autopilot, backup, service}: SplitSubject, split: Split): ResultAsync<string[], Failure> {
  const {programs, state} = autopilot
  const own = splitOf(state, service.name, earlierRestore(state, service.name))?.restored ?? []
  const known = (backup.components ?? []).filter(
    ({identity, name}) => identity !== undefined && split.survivors.includes(name) && !own.includes(name),
  )
  const paths = known.map(({name}) => movedPath(name, split.moves))
  return identitiesOf(paths, service, programs).map((identities) =>
    known.filter(({identity}, index) => identity !== identities[index]).map(({name}) => name),
  )
}

/**
 * Finishes the recovery of a service that has lost no data. Starts it if only its containers are gone, and returns the
 * failure of that start.
 * @param run the ID of the recovery
 */
export function keepFiles(subject: SplitSubject, split: Split, run: string): ResultAsync<StepResult, Failure> {
  const {autopilot, service} = subject
  const starts = split.containers === 'compose' && split.loss === undefined
  return safeTry(async function* () {
    if (starts) yield* await (kindOf(service).power?.('start', service, autopilot) ?? ok())

    const verdict = await checkSurvivors(subject, split, {run, wasStarted: starts})
    return ok<StepResult>({message: 'the existing files were kept', split, isKept: true, isCompared: true, ...verdict})
  })
}

/**
 * Returns what the survivors lack, and the backup that has it. This also counts the rows of their databases, which runs
 * the service's hooks and needs its servers. If the recovery has started the service on damaged data, it is stopped.
 */
export async function checkSurvivors(
  subject: SplitSubject,
  split: Split,
  {run, wasStarted}: {readonly run: string; readonly wasStarted: boolean},
): Promise<Pick<StepResult, 'held' | 'hint' | 'manual' | 'problem'>> {
  const {autopilot, backup, service} = subject
  if (split.ageConflict !== undefined || (split.loss !== undefined && needsRestore(split))) await keepStopped(subject)

  const canCount = split.loss === undefined && split.ageConflict === undefined
  const waitMs = wasStarted ? SERVER_START_MS : 0
  const checked = canCount ? await findLostRows(subject, split, run, waitMs) : ok({loss: split.loss, manual: []})
  const held = {run: backup.run, time: backup.time}
  if (checked.isErr()) return {...notCompared(subject, checked.error), held}

  const {loss, manual} = checked.value
  if (loss === undefined) return {manual: compact([...manual, split.rewound, ...detachedNotes(subject, split)])}

  const stopped = wasStarted ? await kindOf(service).power?.('stop', service, autopilot) : undefined
  if (stopped !== undefined) warnOnFailure(stopped, `stop ${service.name}`, autopilot.installation)
  if (stopped?.isOk()) await keepStopped(subject)

  const isStopped = kindOf(service).power !== undefined && (needsRestore(split) || split.containers === 'compose')
  const start =
    isStopped && prose`It stays stopped. To start it with this data: ${homelab`autopilot start ${service.name}`}`
  const ages = split.ageConflict && `Also, ${split.ageConflict.problem}`
  return {problem: loss.problem, hint: joinProse(compact([loss.hint, ages, start]), '\n'), held}
}

async function keepStopped({autopilot, service}: SplitSubject): Promise<void> {
  const {installation, programs} = autopilot
  const action = `keep the next reboot from starting ${service.name}`
  if (service.type === 'docker') warnOnFailure(await suspendRestarts(service, programs), action, installation)
  if (service.type !== 'systemd') return

  const disabled = await suspendAtBoot(service, programs)
  warnOnFailure(disabled, action, installation)
  if (disabled.unwrapOr(false)) {
    installation.onWarning?.(
      prose`disabled the unit of ${service.name}, so that no reboot starts it. To enable and start it: ${homelab`autopilot start ${service.name}`}`,
    )
  }
}

function detachedNotes({backup, service}: SplitSubject, {detached = []}: Split): Note[] {
  const restore = (...flags: string[]): Prose =>
    homelab`autopilot restore ${service.name} --backup ${shortBackupId(backup.id)} ${flags}`
  return detached.map((path) => {
    const database = databasesOf(backup).find((component) => isWithinAny(databasePath(component) ?? '', [path]))
    const kept = database === undefined ? path : `${path} and its database (${database.name})`
    // Putting back missing files loads no dump.
    const hint =
      database === undefined
        ? prose`Once ${service.name} runs, put back any missing files: ${restore('--path', path)}`
        : prose`If the volume has lost data, get it from the backup: ${restore('--to', 'DIR')}`
    return {
      subject: service.name,
      message: `kept ${kept} without checking it, because Docker mounts that volume only while it is in use`,
      hint,
      kind: 'warning',
    }
  })
}

function findLoss(
  subject: SplitSubject,
  split: Split,
  stored: readonly FileEntry[],
  live: readonly FileEntry[],
): Loss | undefined {
  const {autopilot, backup, service} = subject
  const {components = []} = backup
  const before = {components, files: stored}
  const expected = stored.filter(({path}) => isSurviving(path, split))
  // Dumps exist only in the backup, and lost folders are about to be filled from it.
  const taken = stored.filter(({path}) => !isSurviving(path, split))
  const current = components.map((component) =>
    split.replaced?.includes(component.name) ? {...component, identity: 'replaced'} : component,
  )
  const found =
    lossBetween(subject, before, {components: current, files: [...taken, ...live]}) ?? unrelated(expected, live)
  if (found === undefined) return undefined

  const isWhole =
    storedDatabases(backup, stored).length > 0 || autopilot.drivers.source(service).capabilities.startsService === true
  const remaining = isWhole ? found : lossBetween(subject, before, {components, files: [...stored, ...live]})
  const command = homelab`autopilot restore ${service.name} --backup ${shortBackupId(backup.id)}`
  return remaining === undefined
    ? {problem: found.problem, hint: prose`To put back the missing files: ${command}`}
    : damage(subject, split, found)
}

async function findLostRows(
  subject: SplitSubject,
  split: Split,
  run: string,
  waitMs: number,
): Promise<Result<{loss: Loss | undefined; manual: Note[]}, Failure>> {
  const {signal, timing} = subject.autopilot
  const surviving = databasesOf(subject.backup).filter((component) => {
    const path = databasePath(component)
    return path === undefined ? !needsRestore(split) : isSurviving(path, split)
  })
  if (surviving.length === 0) return ok({loss: undefined, manual: []})

  const hasServer = surviving.some(({database}) => database?.engine !== 'sqlite')
  let last: Result<Counted, Failure>
  const count = async (): Promise<typeof last | undefined> => {
    last = await countRows(subject, surviving, split.moves, run)
    return last.isErr() && hasServer ? undefined : last
  }

  const deadline = awakeTime(timing) + waitMs
  const found = await until(count, {clock: timing, deadline, late: () => last, pauseMs: SERVER_PAUSE_MS, signal})
  return found.map(({components, manual}) => {
    const lost =
      lossBetween(subject, {components: surviving, files: []}, {components, files: []}) ??
      newDatabase(subject, split, components)
    return {loss: lost && damage(subject, split, lost), manual}
  })
}

/** Finds a database that the application has created again, because it was started before the recovery. */
function newDatabase(
  {backup, service}: SplitSubject,
  split: Split,
  components: readonly Component[],
): Damage | undefined {
  const isVolatile = skipTest(service.volatile ?? [], split.survivors, undefined)
  const [found] = compact(
    (split.replaced ?? []).map((path) => incompleteDatabase([path], backup.components, {components, isVolatile})),
  )
  if (found === undefined) return undefined

  const {name, rows, rowsBefore} = found
  const counts = `It has ${counted(rows, 'row')}, and the backup has ${rowsBefore}`
  return {problem: `${quotedPath(name)} is in a new directory, and may be newly created. ${counts}`, name}
}

function damage(subject: SplitSubject, split: Split, {name, problem}: Damage): Loss {
  const component = databasesOf(subject.backup).find((candidate) => candidate.name === name)
  const moveAway = moveAwayAdvice(subject, split, compact([component ? databasePath(component) : name]))
  const keep = 'If this change was intended, keep the data, and acknowledge the notice of the next backup'
  const steps = [moveAway && prose`To restore only that path, ${moveAway}`, prose`${keep}. ${restoreHint(subject)}`]
  return {problem, hint: joinProse(compact(steps), '\n')}
}

function notCompared(subject: SplitSubject, {message}: Failure): Loss {
  return {
    problem: `cannot compare the existing data with the backup: ${message}`,
    hint: prose`If ${subject.service.name} is stopped, start it and run this recovery again. ${restoreHint(subject)}`,
  }
}

function restoreHint({backup, service}: SplitSubject): Prose {
  return prose`To restore the backup, which moves newer files aside: ${inPlaceRestoreCommand(service.name, backup.id)}`
}

/** Returns the first loss that a new backup would report. Of two files with the same path, the later one counts. */
function lossBetween(
  {autopilot, backup, service}: SplitSubject,
  before: Contents,
  after: Contents,
): Damage | undefined {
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
  const finding = findings.find(({code, holds = []}) => holds.length > 0 || isDataLoss({kind: code}))
  return finding && {problem: finding.message, name: pathOfSubject(finding.subject)}
}

/** The usual rules take a few other files for replacements, but a service without any of its own has not survived. */
function unrelated(expected: readonly FileEntry[], files: readonly FileEntry[]): Damage | undefined {
  const own = expected.filter(({type}) => type === 'file')
  const paths = new Set(files.map(({path}) => path))
  return own.length === 0 || own.some(({path}) => paths.has(path))
    ? undefined
    : {problem: 'no file of the backup is there'}
}

/**
 * Returns databases with their present row counts. Fails with `check-failed` if one is missing or damaged, or if the
 * rows of a server cannot be counted, because a newly installed server would pass for the old one.
 */
function countRows(
  {autopilot, backup, service}: SplitSubject,
  databases: readonly Component[],
  moves: Moves,
  run: string,
): ResultAsync<Counted, Failure> {
  const captured = autopilot.drivers.source(service).capture({run, earlier: [backup]}, () => okAsync())
  return captured.andThen(({cleanupFailure, components: present, remedies = new Map()}) => {
    if (cleanupFailure !== undefined) return err(cleanupFailure)

    const updated = databases.map((old): Result<Component, Failure> => {
      const path = movedPath(databasePath(old) ?? '', moves)
      const current = present.find((component) => component.name === old.name || databasePath(component) === path)
      const isCounted = current?.database?.rows !== undefined || old.database?.rows === undefined
      // SQLite's rows are unknown on a host without Python. Its file has been compared like any other.
      const isIntactFile = current?.database?.engine === 'sqlite' && current.problem === undefined
      if (current !== undefined && (isCounted || isIntactFile)) {
        return ok({...old, ...defined({database: current.database, problem: current.problem})})
      }

      return fail('check-failed', `${old.name} is missing, damaged or not running`)
    })
    const manual = [...remedies].map(([message, hint]): Note => ({
      subject: service.name,
      message,
      ...defined({hint}),
      kind: 'warning',
    }))
    return Result.combine(updated).map((components) => ({components, manual}))
  })
}

/** Keeps a backup from being pruned until a new backup has been compared with it, which then reports the loss. */
export function holdBackup({catalog}: Autopilot, service: string, held: Hold): void {
  const history = catalog.history(service)
  const others = (history?.baselines ?? []).filter(({run}) => run !== held.run)
  catalog.saveHistory(service, {...history, baselines: [...others, held]})
}

function databasesOf({components = []}: Backup): Component[] {
  return components.filter(({database, leftOut}) => database !== undefined && leftOut === undefined)
}

/** Drops the checksum and the fraction of a second, which only some lists have. */
function comparable({modifiedAt, path, sizeBytes, type}: FileEntry): FileEntry {
  return {path, type, ...defined({sizeBytes, modifiedAt: modifiedAt && Math.floor(modifiedAt)})}
}

/** Lists the files in some folders on the host, by the paths that they have in the backup. */
function listFiles(
  {autopilot, service}: SplitSubject,
  folders: readonly string[],
  stored: readonly FileEntry[],
  moves: Moves,
): ResultAsync<HostFile[], Failure> {
  const files: HostFile[] = []
  const site = {host: service.host, programs: autopilot.programs, service: service.name, protectedPaths: []}
  return safeTry(async function* () {
    for (const folder of folders) {
      const moved = movedPath(folder, moves)
      const isDirectory = !stored.some(({path, type}) => path === folder && type !== 'directory')
      const [current = moved] = isDirectory ? yield* linkFreePaths([moved], site) : []
      // The slash follows a folder that is a symbolic link.
      const roots = [{path: toBytes(isDirectory ? `${current}/` : current)}]
      yield* listHost({...site, roots}, ({ctime, mtime, path: found, size, type}) => {
        if (type !== 'file' && type !== 'directory' && type !== 'symlink') return

        const path = folder + toText(found).slice(current.length).replace(/\/$/, '')
        files.push({path, type, sizeBytes: size, modifiedAt: Math.floor(Number(mtime)), changedAt: ctime * 1000})
      })
    }

    return ok(files)
  })
}
