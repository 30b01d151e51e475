/** The doubts about a backup. `choice.ts` turns them into a question. */

import {isDataLoss} from '../backup/catalog/findings.js'
import {isNewer} from '../backup/catalog/selection.js'
import {pathOfSubject} from '../backup/changes/wording.js'
import type {FailedTests} from '../backup/failed-tests.js'
import {isWithin, overlaps} from '../core/programs/paths.js'
import type {Component} from '../core/settings/component.js'
import {isAnonymousVolumePath} from '../core/settings/volumes.js'
import {fromRecord, type Backup, type Hold, type StoredFinding} from '../core/state/catalog-records.js'

export interface Problem {
  /**
   * - `data`: the backup lacks data.
   * - `exclusion`: a disk or path is configured to be left out. That can last for months, so it is no doubt.
   * - `loss`: data was lost before the backup was made, perhaps on purpose.
   * - `test`: the backup failed a test. All data may be there, as when only a health check has failed.
   */
  readonly kind: 'data' | 'exclusion' | 'loss' | 'test'
  /** Equal for the same problem in different backups. */
  readonly key?: string | undefined
  readonly message: string
  /** Absent if the problem concerns the whole service. */
  readonly component?: Component | undefined
  /** The last backup without the problem, if its finding names one. */
  readonly hold?: Hold | undefined
  /** The folder, database or guest that has lost data. */
  readonly subject?: string
  /** When a loss was noticed, in ms since 1970. */
  readonly noticedAt?: number
  readonly loss?: StoredFinding['loss']
  /** Set for a loss that affects half of the service. */
  readonly isCritical?: true | undefined
}

/** The known facts about the backups of a service. */
export interface Evidence {
  /** All backups, including damaged ones and those that do not fit the request. */
  readonly history: readonly Backup[]
  /** In ms since 1970. */
  readonly now: number
  /** The open findings. */
  readonly findings: readonly StoredFinding[]
  readonly failedTest: FailedTests
}

export interface ProblemScope {
  /** The requested absolute paths, with `/` for one that could not be resolved. Absent for the whole service. */
  readonly paths?: readonly string[] | undefined
  /** True if only missing files are put back. */
  readonly isMissingOnly?: boolean | undefined
}

/** Lists the reasons why only the user may choose a backup. The rules are in docs/reference/findings.md. */
export function doubtsAbout(backup: Backup, evidence: Evidence, scope: ProblemScope): Problem[] {
  const {failedTest, findings, history} = evidence
  const older = history.filter((other) => isNewer(backup, other))
  const doubts = recordedProblems(backup, history, scope).filter(
    (problem) => problem.kind === 'data' && older.some((other) => predates(other, problem, evidence)),
  )
  const test = failedTest(backup)
  if (test !== undefined) doubts.push({kind: 'test', message: `it failed its test: ${test.reason}`})

  const losses = findings.filter((finding) => follows(backup, finding) && affects(finding, scope, history))
  // A repair or an `ack` ends the notice, but the backups made until then still have the ruined files.
  if (history.some((other) => isNewer(other, backup))) losses.push(...criticalNotices(backup))

  for (const loss of losses) {
    if (doubts.some(({key}) => key === loss.id)) continue

    doubts.push({
      kind: 'loss',
      key: loss.id,
      message: findingText(loss),
      subject: pathOfSubject(loss.subject),
      hold: loss.holds?.[0],
      noticedAt: loss.openedAt,
      loss: loss.loss,
      isCritical: loss.isCritical,
    })
  }

  return doubts
}

/** Lists the problems that a backup recorded when it was made. `all` supplies the components that it lacks. */
export function recordedProblems(backup: Backup, all: readonly Backup[], {paths}: ProblemScope = {}): Problem[] {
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

  return problems.filter(({component}) => paths === undefined || overlap(pathsOf(component), paths))
}

/** Returns the critical notices that were open when a backup was made. */
export function criticalNotices({findings = []}: Backup): StoredFinding[] {
  return findings.filter(({acknowledgedAt, isCritical}) => isCritical && acknowledgedAt === undefined).map(fromRecord)
}

/** True if a backup was made after the event that a notice reports. */
function follows(backup: Backup, {holds = [], id}: StoredFinding): boolean {
  return holds[0] === undefined ? recordsFinding(backup, id) : isNewer(backup, holds[0])
}

function recordsFinding({findings = []}: Backup, id: string | undefined): boolean {
  return findings.some((finding) => finding.id === id)
}

/** True if a finding reports a loss that matters for a restore of this scope. */
function affects(finding: StoredFinding, {isMissingOnly, paths}: ProblemScope, history: readonly Backup[]): boolean {
  if (!isDataLoss({kind: finding.code})) return false

  const components = history.flatMap((backup) => backup.components ?? [])
  const subject = pathOfSubject(finding.subject)
  const lost = [subject, ...components.filter(({name}) => name === subject).flatMap(pathsOf)]
  if (paths !== undefined && !overlap(lost, paths)) return false

  const isInside = paths?.some((path) => path === '/' || isWithin(path, subject)) === true
  return isMissingOnly === true || isInside || isMajorLoss(finding, components)
}

export function findingText({id, message}: StoredFinding): string {
  return `${message} (finding ${id})`
}

/**
 * True for a notice about half of the service, or about a source folder or database as a whole. After a loss in a
 * subfolder or in an anonymous volume, an old backup would probably lack more than it brings back.
 */
function isMajorLoss({isCritical, subject}: StoredFinding, components: readonly Component[]): boolean {
  if (isCritical === true) return true

  const names = components.flatMap((component) => [component.name, ...pathsOf(component)])
  const path = pathOfSubject(subject)
  return names.includes(path) && !isAnonymousVolumePath(path)
}

function overlap(paths: readonly string[], others: readonly string[]): boolean {
  return paths.some((path) => others.some((other) => overlaps(path, other)))
}

/** True if a problem means that data is missing from a restore of this scope. */
export function lacksData({component, kind}: Problem, {paths}: ProblemScope): boolean {
  if (kind !== 'data') return false
  return paths === undefined || paths.some((path) => pathsOf(component).some((own) => isWithin(own, path)))
}

/**
 * True if an older backup has the data that a newer one lacks because of a problem. That is the backup which the
 * finding holds. If that one is gone or damaged, an earlier one will do, if it has the affected component.
 */
export function predates(
  older: Backup,
  {component, hold, key, kind}: Problem,
  {failedTest, history}: Evidence,
): boolean {
  const {components, run, time} = older
  if (kind === 'test') return failedTest(older) === undefined
  if (recordsFinding(older, key) || recordedProblems(older, history).some((own) => own.key === key)) return false
  if (run === hold?.run) return true
  if (hold !== undefined && time > hold.time) return false
  if (components === undefined || component === undefined) return true
  return components.some(({leftOut, name}) => name === component.name && leftOut === undefined)
}

function pathsOf(component: Component | undefined): readonly string[] {
  return component === undefined ? ['/'] : (component.paths ?? [component.name])
}
