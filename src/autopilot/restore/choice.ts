/** Chooses the backup for `restore`, `recover` and the dashboard. Restore tests and rollbacks do not use this. */
import {ok, safeTry, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../domain/failure.js'
import {defined} from '../../domain/defined.js'
import {conclusiveTest, isFailedRestore, type RecordedTest} from '../../domain/restore-test/recorded.js'
import type {Autopilot} from '../core/autopilot.js'
import {isWithin} from '../core/programs/paths.js'
import type {Component} from '../core/settings/component.js'
import type {ServiceSettings} from '../core/settings/settings.js'
import {copyTargets, isInCluster} from '../core/settings/target.js'
import type {Backup, Hold, StoredFinding} from '../core/state/catalog-records.js'
import {isNewer, shortBackupId, type BackupChoice} from '../backup/catalog/selection.js'
import {isDataLoss} from '../backup/catalog/findings.js'
import {pathOfSubject} from '../backup/changes/wording.js'
import {listBackups, searchBackups} from '../backup/lookup.js'
import {findPath} from './browse/listing.js'

export interface Choice {
  readonly backup: Backup
  /** Says which newer backups were skipped, and why. */
  readonly skipped?: string
  /** Says what is wrong with the chosen backup. */
  readonly problem?: string
  /** Set if the problem means that some of the requested data does not come back. */
  readonly isIncomplete?: true
}

interface SearchedChoice extends Choice {
  /** The backups that the search found. */
  readonly found: readonly Backup[]
  /** Warnings about the places that could not be searched for a newer backup of a Proxmox guest. */
  readonly gaps: readonly string[]
}

/** A backup that is kept because it predates a suspected data loss, together with the report of that loss. */
export interface HeldBackup {
  readonly finding: StoredFinding
  readonly backup: Backup
}

/** Returns the absolute form of the requested path, or undefined if a backup has no files there. */
type PathFinder = (backup: Backup) => Promise<string | undefined>

interface Problem {
  readonly message: string
  /** Absent if the problem concerns the whole service. */
  readonly component?: Component | undefined
  /** The last backup without the problem, if its finding names one. */
  readonly hold?: Hold | undefined
  /** True if a disk or path is configured to be left out. That can last for months, so it never selects an old backup. */
  readonly isExclusion?: boolean
  /** True for a failed test. All data may be there nevertheless, as when only a health check has failed. */
  readonly isTest?: boolean
}

/**
 * Searches the destinations for the backup to restore. A backup that is requested by its ID is used in any case. Returns
 * the failures of `searchBackups`.
 * @param request `from` is the name of a destination, and `path` the only file or folder to restore
 */
export function chooseForRestore(
  autopilot: Autopilot,
  service: ServiceSettings,
  {path, ...request}: BackupChoice & {readonly from?: string; readonly path?: string},
): ResultAsync<SearchedChoice, Failure> {
  // The backups of a container have no file list, so a search would read every archive in full.
  const find = path === undefined || isInCluster(service) ? undefined : pathFinder(autopilot, service, path)
  return safeTry(async function* () {
    const {found, newest, unsearched} = yield* searchBackups(autopilot, service, request)
    const tests = isInCluster(service) ? autopilot.testRecord?.list() : undefined
    const gaps = isInCluster(service) ? unsearched.map((reason) => `a newer backup may exist: ${reason}`) : []
    if (request.id !== undefined) {
      const {problem} = await chooseAmong([newest], newest, find, tests)
      return ok({backup: newest, found, gaps, ...defined({problem})})
    }

    const {before = Infinity} = request
    const backups = found.filter(({time}) => time <= before)
    const choice = await chooseAmong(backups, newest, find, tests)
    const hasPath = find === undefined || (await find(choice.backup)) !== undefined
    if (request.from !== undefined || (hasPath && choice.isIncomplete !== true)) return ok({...choice, found, gaps})

    // A destination for copies may keep its backups for longer.
    for (const target of copyTargets(autopilot.settings, [service])) {
      const copies = await listBackups(autopilot, target).unwrapOr([])
      backups.push(...copies.filter(({time}) => time <= before))
    }

    return ok({...(await chooseAmong(backups, newest, find, tests)), found, gaps})
  })
}

/**
 * Chooses the newest backup that has the requested path and no problem. An older backup replaces one with a problem only
 * if it has the affected data. If no backup has the path, chooses `newest`.
 * @param backups ordered by destination, closest first
 * @param newest the result of `selectBackup`; a backup of another origin or of less trust never replaces it
 * @param tests the recorded tests of Proxmox guests, latest first
 */
export async function chooseAmong(
  backups: readonly Backup[],
  newest: Backup,
  find?: PathFinder,
  tests: readonly RecordedTest[] = [],
): Promise<Choice> {
  const reasons = new Map<Backup, string>()
  for (const backup of backups)
    if (backup.state === 'damaged' && isNewer(backup, newest)) reasons.set(backup, 'it is damaged')
  const choose = (backup: Backup, problems: readonly Problem[], path?: string): Choice => {
    const isRequested = ({component, isExclusion, isTest}: Problem): boolean =>
      !isExclusion && !isTest && (path === undefined || pathsOf(component).some((own) => isWithin(own, path)))
    const problem = problems.find(isRequested) ?? problems[0]
    return {
      backup,
      ...defined({
        skipped: skippedText(reasons, backup),
        problem: problem && `backup ${shortBackupId(backup.id)} has a problem: ${problem.message}`,
      }),
      ...(problems.some(isRequested) && {isIncomplete: true}),
    }
  }

  let best: {readonly choice: Choice; readonly problems: readonly Problem[]} | undefined
  for (const backup of [newest, ...olderThan(newest, backups)]) {
    const path = await find?.(backup)
    if (find !== undefined && path === undefined) {
      reasons.set(backup, 'it does not contain the requested path')
      continue
    }

    const problems = problemsOf(backup, backups).filter((problem) => path === undefined || concerns(problem, path))
    problems.push(...testProblems(backup, tests))
    const serious = problems.filter(({isExclusion}) => !isExclusion)
    if (serious[0] !== undefined) reasons.set(backup, serious[0].message)
    if (best === undefined || best.problems.some((problem) => solves(backup, serious, problem)))
      best = {choice: choose(backup, problems, path), problems: serious}
    if (best.problems.length === 0) break
  }

  return best?.choice ?? choose(newest, [])
}

/**
 * Returns the held backup that replaces the newest one for a whole service, unless the user decides otherwise. That
 * takes a notice about half of the service, or about a source folder or database as a whole. After a loss in a subfolder,
 * an old backup would probably lack more than it brings back.
 * @param held oldest first
 */
export function heldForMajorLoss(held: readonly HeldBackup[]): HeldBackup | undefined {
  return held.find(({backup: {components = []}, finding: {code, isCritical, subject}}) => {
    const names = components.flatMap((component) => [component.name, ...pathsOf(component)])
    return isCritical === true || (isDataLoss({kind: code}) && names.includes(pathOfSubject(subject)))
  })
}

/** Explains why a held backup replaces the newer ones. */
export function lossText({finding}: HeldBackup, skipped: Backup): string {
  return `skipped the newer backup ${shortBackupId(skipped.id)}: ${finding.message} (finding ${finding.id})`
}

/** Returns the usable backups before `newest` that have the same origin, one for each run, newest first. */
function olderThan(newest: Backup, backups: readonly Backup[]): Backup[] {
  const byRun = new Map<string, Backup>()
  for (const backup of backups) {
    const isAsTrusted = backup.from === newest.from && backup.isUnauthenticated === newest.isUnauthenticated
    if (isAsTrusted && backup.state !== 'damaged' && isNewer(newest, backup) && !byRun.has(backup.run))
      byRun.set(backup.run, backup)
  }

  return [...byRun.values()].sort((a, b) => b.time - a.time)
}

/** Lists everything that `problemOf` could name, with the affected components. */
function problemsOf(backup: Backup, all: readonly Backup[]): Problem[] {
  const {components = [], findings = []} = backup
  const older = all.filter((other) => isNewer(backup, other)).flatMap((other) => other.components ?? [])
  const known = [...components, ...older]
  const problems: Problem[] = findings
    .filter(({severity}) => severity === 'problem')
    .map(({holds, kind, message, subject}) => ({
      message,
      hold: holds?.[0],
      component: known.find(({name}) => subject === name || subject.startsWith(`${name} since `)),
      isExclusion: kind === 'component-excluded',
    }))
  for (const component of components)
    if (component.problem !== undefined) problems.push({message: `${component.name}: ${component.problem}`, component})
  return problems
}

function testProblems({id}: Backup, tests: readonly RecordedTest[]): Problem[] {
  const test = conclusiveTest(tests.filter(({backup}) => backup?.volume === id))
  if (test?.result !== 'failed') return []
  return [{message: isFailedRestore(test) ? test.reason : `it failed its test: ${test.reason}`, isTest: true}]
}

function pathsOf(component: Component | undefined): readonly string[] {
  return component === undefined ? ['/'] : (component.paths ?? [component.name])
}

function concerns({component}: Problem, path: string): boolean {
  return pathsOf(component).some((own) => isWithin(path, own) || isWithin(own, path))
}

/**
 * True if an older backup has the data that a newer one lacks because of a problem. That is the backup which the
 * finding holds. If that one is gone or damaged, an earlier one will do, unless it predates the affected component.
 * @param own the problems of the older backup
 */
function solves({components, run, time}: Backup, own: readonly Problem[], {component, hold}: Problem): boolean {
  if (own.some((other) => other.component?.name === component?.name)) return false
  if (run === hold?.run) return true
  if (hold !== undefined && time > hold.time) return false
  if (components === undefined || component === undefined) return true
  return components.some(({leftOut, name}) => name === component.name && leftOut === undefined)
}

function skippedText(reasons: ReadonlyMap<Backup, string>, chosen: Backup): string | undefined {
  const newer = [...reasons].filter(([backup]) => isNewer(backup, chosen)).sort(([a], [b]) => b.time - a.time)
  if (newer[0] === undefined) return undefined
  const [{id}, reason] = newer[0]
  const others = new Set(newer.map(([{run}]) => run)).size - 1
  return `skipped the newer backup ${shortBackupId(id)}${others > 0 ? ` and ${others} more` : ''}: ${reason}`
}

function pathFinder(autopilot: Autopilot, service: ServiceSettings, wanted: string): PathFinder {
  const byRun = new Map<string, string | undefined>()
  return async (backup) => {
    if (byRun.has(backup.run)) return byRun.get(backup.run)
    const path = await findPath(autopilot, service, backup, {wanted}).match(
      (found) => (found.files.length > 0 ? found.path : undefined),
      // An unreadable backup may still have the path. The restore then tries its copies, or reports the failure.
      ({isDefinite}) => (isDefinite ? undefined : '/'),
    )
    byRun.set(backup.run, path)
    return path
  }
}
