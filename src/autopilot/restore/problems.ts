/** The reasons to prefer an older backup, and whether that backup would help. `choice.ts` weighs them. */
import {conclusiveTest, isFailedRestore, type RecordedTest} from '../../domain/restore-test/recorded.js'
import {isDataLoss} from '../backup/catalog/findings.js'
import {isNewer} from '../backup/catalog/selection.js'
import {pathOfSubject} from '../backup/changes/wording.js'
import {isWithin} from '../core/programs/paths.js'
import type {Component} from '../core/settings/component.js'
import {isAnonymousVolumePath} from '../core/settings/volumes.js'
import type {Backup, Hold, StoredFinding} from '../core/state/catalog-records.js'

export interface Problem {
  /**
   * - `data`: the backup lacks data.
   * - `exclusion`: a disk or path is configured to be left out. That can last for months, so it selects no older backup.
   * - `loss`: data was lost before the backup was made, perhaps on purpose.
   * - `test`: the backup failed a test. All data may be there, as when only a health check has failed.
   * - `unreadable`: a real restore failed on the backup's data.
   */
  readonly kind: 'data' | 'exclusion' | 'loss' | 'test' | 'unreadable'
  /** Equal for the same problem in different backups. */
  readonly key?: string | undefined
  readonly message: string
  /** Absent if the problem concerns the whole service. */
  readonly component?: Component | undefined
  /** The last backup without the problem, if its finding names one. */
  readonly hold?: Hold | undefined
}

/** Lists the problems that a backup recorded when it was made. `all` supplies the components that it lacks. */
export function recordedProblems(backup: Backup, all: readonly Backup[]): Problem[] {
  const {components = [], findings = []} = backup
  const older = all.filter((other) => isNewer(backup, other)).flatMap((other) => other.components ?? [])
  const known = [...components, ...older]
  const problems = findings
    .filter(({severity}) => severity === 'problem')
    .map(({holds, kind, message, subject}): Problem => {
      const component = known.find(({name}) => subject === name || subject.startsWith(`${name} since `))
      const problem = {key: component?.name, message, component, hold: holds?.[0]}
      return {kind: kind === 'component-excluded' ? 'exclusion' : 'data', ...problem}
    })
  for (const component of components) {
    const {name, problem} = component
    if (problem !== undefined) problems.push({kind: 'data', key: name, message: `${name}: ${problem}`, component})
  }

  return problems
}

/** @param tests latest first */
export function testProblems({id}: Backup, tests: readonly RecordedTest[]): Problem[] {
  const test = conclusiveTest(tests.filter(({backup}) => backup?.volume === id))
  if (test?.result !== 'failed') return []
  if (isFailedRestore(test)) return [{kind: 'unreadable', message: test.reason}]
  return [{kind: 'test', message: `it failed its test: ${test.reason}`}]
}

/** Returns a problem for each of the notices whose loss happened before the backup was made. */
export function lossProblems(backup: Backup, notices: readonly StoredFinding[]): Problem[] {
  return notices.flatMap((notice): Problem[] => {
    const [hold] = notice.holds ?? []
    if (hold === undefined || !isNewer(backup, hold)) return []
    return [{kind: 'loss', key: notice.id, message: findingText(notice), hold}]
  })
}

export function findingText({id, message}: StoredFinding): string {
  return `${message} (finding ${id})`
}

/**
 * True for a notice about half of the service, or about a source folder or database as a whole. After a loss in a
 * subfolder or in an anonymous volume, an old backup would probably lack more than it brings back.
 * @param backups at least one from before the loss, which names the folders and databases
 */
export function isMajorLoss({code, isCritical, subject}: StoredFinding, backups: readonly Backup[]): boolean {
  if (isCritical === true) return true
  const components = backups.flatMap((backup) => backup.components ?? [])
  const names = components.flatMap((component) => [component.name, ...pathsOf(component)])
  const path = pathOfSubject(subject)
  return isDataLoss({kind: code}) && names.includes(path) && !isAnonymousVolumePath(path)
}

/** True if a problem affects a path, or something in it. */
export function concerns({component}: Problem, path: string): boolean {
  return pathsOf(component).some((own) => isWithin(path, own) || isWithin(own, path))
}

/** True if a problem means that data is missing from a restore of `path`, or of the whole service. */
export function lacksData({component, kind}: Problem, path: string | undefined): boolean {
  return kind === 'data' && (path === undefined || pathsOf(component).some((own) => isWithin(own, path)))
}

/**
 * True if an older backup has the data that a newer one lacks because of a problem. That is the backup which the
 * finding holds. If that one is gone or damaged, an earlier one will do, unless it predates the affected component.
 * @param own the problems of the older backup
 */
export function solves({components, run, time}: Backup, own: readonly Problem[], problem: Problem): boolean {
  const {component, hold, key} = problem
  if (own.some((other) => other.key === key)) return false
  if (run === hold?.run) return true
  if (hold !== undefined && time > hold.time) return false
  if (components === undefined || component === undefined) return true
  return components.some(({leftOut, name}) => name === component.name && leftOut === undefined)
}

/**
 * Returns the first problem of an older backup whose component is intact in one of the newer backups.
 * @param own the problems of the older backup
 */
export function repairedProblem(own: readonly Problem[], newer: readonly Backup[]): Problem | undefined {
  return own.find(({key, kind}) => kind === 'data' && newer.some((backup) => hasIntact(backup, key)))
}

function hasIntact(backup: Backup, component: string | undefined): boolean {
  const isIncluded = backup.components?.some(({leftOut, name}) => name === component && leftOut === undefined)
  return isIncluded === true && !recordedProblems(backup, []).some(({key}) => key === component)
}

function pathsOf(component: Component | undefined): readonly string[] {
  return component === undefined ? ['/'] : (component.paths ?? [component.name])
}
