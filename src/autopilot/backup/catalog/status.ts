import type {AuditCode} from '../../../domain/audit/codes.js'
import {parseBackupVolume} from '../../../domain/backup/backup.js'
import {compact} from '../../../domain/compact.js'
import {defined} from '../../../domain/defined.js'
import {dictionary} from '../../../domain/dictionary.js'
import {isFailedRestore, repairAdvice} from '../../../domain/restore-test/recorded.js'
import {homelab, prose, sentences, type Prose} from '../../../domain/text/advice.js'
import {formatTimeWithZone} from '../../../domain/time/format.js'
import {probationNote} from '../../core/runs/last-update.js'
import type {Component} from '../../core/settings/component.js'
import {AWAITS_REPORT, type HealthState, type Health} from '../../core/settings/health.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import {copyTargets, isInCluster} from '../../core/settings/target.js'
import {isPlaceholder, type StoredFinding, type Condition} from '../../core/state/catalog-records.js'
import {hasDeclaredStop} from '../../core/state/declared-stop.js'
import {isStarting} from '../../core/state/recent-start.js'
import type {AutopilotState, ServiceStep} from '../../core/state/state.js'
import {pushServices} from '../../monitoring/checks/push.js'
import {lastReport, type LastReport} from '../../monitoring/checks/reports.js'
import {flappingServices, type Flapping} from '../../problems/flapping.js'
import type {Problem} from '../../problems/problem.js'
import {isChannel, serviceSubject} from '../../problems/subject.js'
import type {AuditedGuest} from './audited.js'
import {
  findingsAbout,
  readBackupFacts,
  stepProblem,
  type BackupFacts,
  type CopyStatus,
  type Evidence,
} from './backup-facts.js'
import {adviceFor, ALL_SERVICES, countsAsProblem, isOmission, noticeExpiry} from './findings.js'
import {untestedDumps} from './load-history.js'
import {channelWarning, openWarnings, outageText} from './problem-status.js'
import {ageSecondsOf, type CatalogView} from './target-status.js'
import {
  hasPassed,
  isObsoleteSkip,
  testHistory,
  type ServiceTest,
  type ServiceTestResult,
  type TestView,
} from './test-outcome.js'
import {heldBackUpdates, lastChange, rejectedUpdate, unstartedUpdate} from './update-status.js'
import {problemOf} from './verdict.js'

export interface ServiceStatus {
  readonly name: string
  /** Current name of a guest that was renamed. */
  readonly guest?: string
  readonly type: string
  /**
   * The overall state of the service. `unknown` means that a check could not run. `pending` means that nothing has
   * failed, but the first backup has not been made yet.
   */
  readonly state: 'ok' | 'pending' | 'problem' | 'unknown'
  readonly evidence: readonly Evidence[]
  /**
   * The backup state of the service. `off` means that backups are disabled. `gone` means that the guest was deleted,
   * and its backups are kept.
   */
  readonly backup: Condition | 'gone' | 'off'
  /** Time, age and size of the newest usable backup. */
  readonly backupTime?: string
  readonly backupAgeSeconds?: number
  readonly sizeBytes?: number
  /** The disks, volumes, paths or databases of the service that are not in the newest backup. */
  readonly leftOut?: readonly Component[]
  /** Warnings from the programs that made the newest backup. */
  readonly warnings?: readonly string[]
  readonly findings?: readonly FindingStatus[]
  /** What the script of its `push` check has last sent. */
  readonly lastReport?: LastReport
  /** Number of updates that the last check found. */
  readonly updates?: number
  /** Why the last update did not start, or which versions were rolled back. The service can still be `ok`. */
  readonly updateWarning?: Prose
  /** The result of the restore test that counts. It stays `failed` until a later backup passes a test. */
  readonly testResult?: ServiceTestResult
  /** The former form of `testResult`, for scripts. `not-testable` means that `notTestable` is set. */
  readonly restoreTest?: 'failed' | 'not-testable' | 'ok'
  /** Why the last restore test was skipped or unconfirmed. This does not mean that the backup is faulty. */
  readonly notTestable?: Prose
  /** Time and duration of the test of `testResult`, unless it was skipped. */
  readonly restoreTestedAt?: string
  readonly restoreSeconds?: number
  /** Set if the last restore test passed without starting the service, or without checking one of its databases. */
  readonly restoreTestPartial?: true
  /** The databases whose dumps could not be test-loaded. This does not mean that the dumps are faulty. */
  readonly notLoadTested?: readonly {readonly database: string; readonly reason: string}[]
  /** Result of the last health check. */
  readonly health?: HealthState
  readonly checkedAt?: string
  /** Set while the service keeps failing or crashing without being down. `health` has only its last result. */
  readonly isUnstable?: true
  /** Set from `autopilot start` until the first passed check, for at most two minutes. */
  readonly isStarting?: true
  /** The certificates that expire soon. They do not affect `state`. */
  readonly certificateWarnings?: readonly string[]
  /** The notification channels whose last delivery failed. They concern every service, and do not affect `state`. */
  readonly alertWarnings?: readonly Prose[]
  /** What else waits for the owner, such as a reboot, each with its next step. It does not affect `state`. */
  readonly openWarnings?: readonly Prose[]
  /** Set while the alerts of the service are muted. Without `mutedUntil`, that lasts until it recovers. */
  readonly isMuted?: true
  readonly mutedUntil?: string
  /** The most urgent reason why the service's state is not `ok`. */
  readonly problem?: Prose
  /** Why the backup is unverified. Set only if `problem` already holds a more urgent message. */
  readonly backupDoubt?: string
  readonly copies?: readonly CopyStatus[]
}

/** An unacknowledged problem or notice, as `--json` and the dashboard show it. */
export interface FindingStatus extends Pick<
  StoredFinding,
  'destination' | 'id' | 'isCritical' | 'message' | 'severity'
> {
  readonly kind: StoredFinding['code']
  /** The code of a finding of the backup audit. */
  readonly code?: AuditCode
  /** Set if the problem is only that a part of the service is in no backup. The backups of its other parts are good. */
  readonly isOmission?: true
  readonly nextSteps: readonly Prose[]
  readonly openedAt: string
  /** The run IDs of the backups that are protected from pruning because of this problem. */
  readonly heldRuns?: readonly string[]
  readonly holdExpiresAt?: string
}

/** What is read once for all services. */
interface Records {
  readonly now: number
  readonly checked: ReadonlyMap<string, Health>
  readonly updates: ReturnType<AutopilotState['updates']>
  readonly findings: readonly StoredFinding[]
  readonly tests: Parameters<typeof testHistory>[2]
  readonly open: readonly Problem[]
  readonly flapping: readonly Flapping[]
  readonly alertWarnings: readonly Prose[]
  readonly pushServices: readonly string[]
}

/** The reason to show for a state of the backup, if the service has no other `problem`. */
export const BACKUP_PROBLEMS = dictionary<string>({missing: 'no backup yet', stale: 'the last backup is too old'})

const iso = (time: number): string => new Date(time).toISOString()

/** Returns the status of all services from recorded data, without sending requests. `refreshTargets` updates that data. */
export function serviceStatus(
  view: TestView,
  now: number,
  checked: ReadonlyMap<string, Health> = new Map(),
): ServiceStatus[] {
  const {catalog, settings, state} = view
  const open = state.ledger.open()
  const records = {
    now,
    checked,
    updates: state.updates(),
    findings: catalog.openFindings(),
    tests: view.testRecord?.list(),
    open,
    flapping: flappingServices(state.ledger, settings.cooldownMs, now),
    pushServices: pushServices(settings),
    alertWarnings: open.filter(({subject}) => isChannel(subject)).map((problem) => channelWarning(problem)),
  }
  return settings.services.map((service) => statusOf(view, service, records))
}

function statusOf(view: TestView, service: ServiceSettings, records: Records): ServiceStatus {
  const {state} = view
  const {name, type} = service
  const facts = readBackupFacts(view, service, records.findings, records.now)
  const {health, healthState} = healthOf(state, service, records.checked)
  const open = records.open.filter(({subject}) => subject.service === name)
  const certificates = open.filter(({subject}) => subject.kind === 'certificate')
  const unstable = open.find(({isUnstable, subject}) => isUnstable && subject.kind === 'service')
  const instability = unstable && outageText(unstable, health)
  const flapping = healthState === 'stopped' ? undefined : records.flapping.find(({service}) => service === name)
  const {current, latest} = testHistory(view, service, records.tests)
  const update = readUpdateFacts(view, service, health, records.now)

  const starts = healthState !== undefined && healthState !== 'up' && isStarting(state, name, records.now)

  // The most urgent comes first.
  const problems = compact([
    interruptedRestore(state, name),
    // The last check may be from before the start.
    starts &&
      healthState !== 'maintenance' &&
      health?.problem !== undefined &&
      'no check has passed since it was started',
    health?.state === 'failing' && instability,
    health?.state !== 'maintenance' && health?.problem,
    stepProblem(failedStep(state, service, facts.isOwn ? 0 : facts.savedAt)),
    update.problem,
    failedTest(service, current, facts),
    ...backupProblems(state, service, facts),
    ...open.map((problem) => outageText(problem, health)),
    flapping && `unstable: ${flapping.text}`,
    omissionText(facts),
  ])
  const backupDoubt = whyUnchecked(facts)
  const doubt = backupDoubt ?? facts.copies.find((copy) => copy.state === 'unverified')?.problem

  return {
    name,
    type,
    state: decideState(facts, problems, doubt),
    backup: facts.backup,
    evidence: compact([
      ...facts.evidence,
      health && {what: `health checks: ${health.state}`, at: iso(health.checkedAt)},
    ]),
    ...testStatus(current, latest, facts.savedAt),
    ...backupDetails(facts, records.now),
    ...muteOf(state, name),
    ...((instability ?? flapping) !== undefined && {isUnstable: true}),
    ...(starts && {isStarting: true}),
    ...defined({
      updates: (service.update && records.updates.get(name))?.filter((found) => found.state === undefined).length,
      updateWarning: update.warning,
      notLoadTested: service.backup ? nonEmpty(untestedDumps(state, name, facts.stored.newest)) : undefined,
      health: healthState,
      checkedAt: health && iso(health.checkedAt),
      lastReport: records.pushServices.includes(name) ? lastReport(state, name) : undefined,
      certificateWarnings: nonEmpty(certificates.map(({text}) => String(text))),
      alertWarnings: nonEmpty(records.alertWarnings),
      openWarnings: nonEmpty(
        openWarnings(open, {hasProblem: problems.length > 0, hasUpdateWarning: update.warning !== undefined}),
      ),
      guest: service.guestName,
      problem: problems[0] ?? doubt,
      backupDoubt: problems.length > 0 ? backupDoubt : undefined,
      copies: nonEmpty(facts.copies),
    }),
  }
}

/** The rule of docs/getting-started/what-ok-means.md. */
function decideState(
  facts: BackupFacts,
  problems: readonly Prose[],
  doubt: string | undefined,
): ServiceStatus['state'] {
  if (problems.length > 0 || facts.backup === 'stale') return 'problem'
  if (facts.backup === 'missing' && !mayWaitForFirstBackup(facts)) return 'problem'
  if (doubt !== undefined) return 'unknown'
  return facts.backup === 'missing' ? 'pending' : 'ok'
}

function mayWaitForFirstBackup({findings, isOwn}: BackupFacts): boolean {
  return !isOwn || findings.some(({audit}) => audit?.code === 'first-backup-pending')
}

/** Returns what is wrong with the backups and copies of a service, the most urgent first. */
function backupProblems(state: AutopilotState, service: ServiceSettings, facts: BackupFacts): Prose[] {
  const {audited, backup, copies, findings, isOwn, savedAt, stored, unsaved} = facts
  return compact([
    (backup === 'damaged' || isDatedAhead(facts)) && stored.reason,
    findings.find((finding) => countsAsProblem(finding) && !isOmission(finding))?.message,
    // The findings are only a cache. They may be newer than the newest backup that still exists.
    service.backup && stored.newest && problemOf(stored.newest),
    audited.problem,
    isOwn && audited.doubt === undefined && missedBackup(state, service, savedAt),
    unsaved[0] && `${unsaved[0].name} has not been backed up yet`,
    backup === 'missing' && lostPrimary(copies),
    copies.find((copy) => copy.problem !== undefined && copy.state !== 'unverified')?.problem,
  ])
}

/** A missing or old backup is more urgent, and has no message of its own. */
function omissionText({backup, findings}: BackupFacts): string | undefined {
  const message = findings.find((finding) => countsAsProblem(finding) && isOmission(finding))?.message
  return message && backup === 'stale' ? BACKUP_PROBLEMS[backup] : message
}

function isDatedAhead({backup, isOwn, stored}: BackupFacts): boolean {
  return isOwn && backup === 'unverified' && stored.newest !== undefined && stored.ageSeconds === undefined
}

function whyUnchecked(facts: BackupFacts): string | undefined {
  const {audited, backup, isOwn, stored} = facts
  if (isOwn && backup === 'unverified' && stored.usesUnreadData) return stored.reason

  const isUnscanned = isOwn && backup === 'unverified' && !isDatedAhead(facts)
  const reason = isUnscanned ? (stored.reason ?? 'they were not scanned yet') : audited.doubt
  return reason && `cannot check its backups: ${reason}`
}

function failedTest(
  {isGone, name}: ServiceSettings,
  test: ServiceTest | undefined,
  {audited}: BackupFacts,
): Prose | undefined {
  if (test?.result !== 'failed' || isGone || isIgnoredTest(test, audited)) return undefined
  return testProblem(name, test)
}

function readUpdateFacts(
  {settings, state}: TestView,
  service: ServiceSettings,
  health: Health | undefined,
  now: number,
): {readonly problem?: Prose | undefined; readonly warning?: Prose | undefined} {
  if (service.isGone) return {}

  const {problem, warning} = unstartedUpdate(state, service.name, health)
  const heldBack = settings.updates.mode === 'apply' ? heldBackUpdates(state, service) : undefined
  const probation = health?.state === 'down' ? probationNote({settings, state}, service.name, now) : undefined
  return {problem, warning: service.update && (probation ?? warning ?? rejectedUpdate(state, service.name) ?? heldBack)}
}

function backupDetails({findings, savedAt, stored, unsaved}: BackupFacts, now: number): Partial<ServiceStatus> {
  const {newest} = stored
  const excluded = newest?.components?.filter(({isIntended, leftOut}) => leftOut && !isIntended) ?? []
  return defined({
    leftOut: nonEmpty([...excluded, ...unsaved]),
    warnings: nonEmpty(newest?.warnings ?? []),
    findings: nonEmpty(findings.map((finding) => findingStatus(finding))),
    backupTime: savedAt === undefined ? undefined : iso(savedAt),
    backupAgeSeconds: ageSecondsOf(savedAt, now),
    sizeBytes: newest && isPlaceholder(newest) ? undefined : newest?.sizeBytes,
  })
}

/** Returns the result that still counts for a service, and the health state to show. */
function healthOf(
  state: AutopilotState,
  {isGone, name}: ServiceSettings,
  checked: ReadonlyMap<string, Health>,
): {health?: Health | undefined; healthState?: HealthState | undefined} {
  // Health checks from before a service was deleted, stopped or started no longer matter.
  if (isGone) return {}
  if (hasDeclaredStop(state, name)) return {healthState: 'stopped'}

  const health = checked.get(name)
  if (health?.state === 'stopped') return {healthState: 'unknown'}
  return {health, healthState: health?.state}
}

function muteOf({ledger}: AutopilotState, service: string): Pick<ServiceStatus, 'isMuted' | 'mutedUntil'> {
  const until = ledger.mutedUntil(serviceSubject('backup', service))
  if (until === undefined) return {}
  return until === Infinity ? {isMuted: true} : {isMuted: true, mutedUntil: iso(until)}
}

/** Returns the health to show. That of an unstable service would alternate between `up` and `failing`. */
export function healthText(status: Pick<ServiceStatus, 'health' | 'isStarting' | 'isUnstable'>): string | undefined {
  const {health, isUnstable} = status
  if (status.isStarting) return 'starting'
  if (health === 'waiting') return AWAITS_REPORT
  return isUnstable && (health === undefined || health === 'up' || health === 'failing') ? 'unstable' : health
}

export function needsAttention({state}: Pick<ServiceStatus, 'state'>): boolean {
  return state !== 'ok'
}

/**
 * Returns the backup state to show to users. Even an intact, recent backup is shown as `problem` if its restore test
 * failed or it has an unresolved problem, such as an unusable database.
 */
export function backupVerdict({
  backup,
  findings = [],
  restoreTest,
}: ServiceStatus): ServiceStatus['backup'] | 'problem' {
  const hasProblem = findings.some(
    (finding) => countsAsProblem(finding) && finding.destination === undefined && !finding.isOmission,
  )
  return backup === 'ok' && (hasProblem || restoreTest === 'failed') ? 'problem' : backup
}

/**
 * Returns the state of a backup copy to show to users. Even an intact copy is shown as `problem` while its destination
 * has an open problem.
 */
export function copyVerdict(
  {findings = []}: ServiceStatus,
  {place, state}: CopyStatus,
): CopyStatus['state'] | 'problem' {
  const hasProblem = findings.some(({destination, severity}) => severity === 'problem' && destination === place)
  return state === 'ok' && hasProblem ? 'problem' : state
}

/** True if a service is still being backed up: its backups are enabled, and its guest was not deleted. */
export function hasBackups({backup}: ServiceStatus): boolean {
  return backup !== 'off' && backup !== 'gone'
}

/**
 * Returns the unacknowledged problems and notices to show in the status of a service, including those about its
 * destinations.
 */
export function openFindingsOf({catalog, settings}: CatalogView, service: ServiceSettings): StoredFinding[] {
  if (!service.backup) return []

  const copies = copyTargets(settings, [service])
  return findingsAbout(catalog.openFindings(), service, copies)
}

/** Returns the findings that concern no service: those about a job, or about guests outside the config file. */
export function clusterFindings({catalog}: CatalogView): FindingStatus[] {
  return catalog
    .openFindings(ALL_SERVICES)
    .filter(({audit, guestDisk}) =>
      guestDisk ? guestDisk.service === undefined : audit?.faults.every(({service}) => service === undefined),
    )
    .map((finding) => findingStatus(finding))
}

export function findingStatus(finding: StoredFinding): FindingStatus {
  const {destination, holds = [], id, code, message, openedAt, severity} = finding
  const expiry = holds.length === 0 ? undefined : noticeExpiry(finding)
  return {
    id,
    kind: code,
    severity,
    message,
    nextSteps: adviceFor(finding),
    openedAt: iso(openedAt),
    ...(isOmission(finding) && {isOmission: true}),
    ...defined({
      code: finding.audit?.code,
      destination,
      isCritical: finding.isCritical,
      heldRuns: nonEmpty(holds.map(({run}) => run)),
      holdExpiresAt: expiry === undefined ? undefined : iso(expiry),
    }),
  }
}

/**
 * Checks a service's latest backup and update, and returns the first that failed or was abandoned.
 * Ignores backups that could not run and will be retried, for example because the host was offline.
 * @param jobBackupAt time of a Proxmox job's newest backup in ms since 1970, which supersedes earlier failed backups
 */
export function failedStep(
  state: AutopilotState,
  {backup: hasBackup, isGone, name, update}: ServiceSettings,
  jobBackupAt = 0,
): ServiceStep | undefined {
  if (isGone) return undefined

  // Nothing could ever end the failure of what the owner has turned off.
  const attempt = hasBackup ? state.lastAttempt(name, 'backup') : undefined
  const backup = (attempt?.startedAt ?? 0) < jobBackupAt ? undefined : attempt
  const steps = [backup, update && lastChange(state, name)]
  return steps.find(
    (step) =>
      step !== undefined && step.outcome !== 'ok' && (step.state === 'done' || !state.activeRuns().has(step.run)),
  )
}

/** Describes the last backup of a Proxmox guest if it could not run. As for a job, that is a problem until it is made. */
function missedBackup(state: AutopilotState, service: ServiceSettings, savedAt = 0): string | undefined {
  const step = service.backup && isInCluster(service) ? state.lastStep(service.name, 'backup') : undefined
  if (step?.outcome !== 'missed' || (step.startedAt ?? 0) < savedAt) return undefined
  return `the last backup was missed: ${stepProblem(step)}`
}

function testProblem(service: string, {backup, reason}: ServiceTest): Prose {
  const command = homelab`autopilot backup test ${service}`
  if (backup === undefined) return prose`${reason}. ${repairAdvice(false)}: ${command}`

  const advice = repairAdvice(parseBackupVolume(backup.volume)?.server === true)
  const outcome = isFailedRestore({reason}) ? 'cannot be read' : 'failed its test'
  return prose`the backup of ${formatTimeWithZone(backup.time)} ${outcome}: ${reason}. ${advice}: ${command}`
}

function testStatus(
  current: ServiceTest | undefined,
  latest: ServiceTest | undefined,
  savedAt: number | undefined,
): Partial<ServiceStatus> {
  if (current === undefined || isObsoleteSkip(current, savedAt)) return {}

  const obstacle = [latest, current].find(
    (test) => test !== undefined && test.result !== 'failed' && !hasPassed(test) && !isObsoleteSkip(test, savedAt),
  )
  const otherwise = obstacle === undefined ? 'ok' : 'not-testable'
  return defined({
    testResult: current.result,
    restoreTest: current.result === 'failed' ? 'failed' : otherwise,
    notTestable: obstacle && sentences(obstacle.reason, obstacle.hint),
    restoreTestedAt: current.result === 'skipped' ? undefined : current.testedAt,
    restoreSeconds: current.seconds,
    restoreTestPartial: current.partial,
  } as const)
}

/**
 * Describes an interrupted restore of a service, if there is one. It leaves the service stopped or half restored, and
 * blocks its backups.
 */
function interruptedRestore(state: AutopilotState, name: string): Prose | undefined {
  const step = state.openRestores(name).find(({result}) => result?.inPlace === true)
  if (step === undefined || state.busy().has(name)) return undefined
  return prose`the last restore was not completed. To complete it: ${homelab`autopilot resume ${step.run}`}`
}

/** Returns the message for a service that has no backups at the primary destination, but still has copies elsewhere. */
function lostPrimary(copies: readonly CopyStatus[]): Prose | undefined {
  const places = copies.filter(({createdAt}) => createdAt !== undefined).map(({place}) => place)
  if (places.length === 0) return undefined
  return prose`the primary destination has no backups of this service; copies exist only in ${places.join(', ')}. Connect or replace the primary destination, then run: ${homelab`autopilot backup run`}`
}

function isIgnoredTest({backup}: ServiceTest, {ignoredTest}: AuditedGuest): boolean {
  return backup !== undefined && backup.volume === ignoredTest
}

function nonEmpty<T>(items: readonly T[]): readonly T[] | undefined {
  return items.length === 0 ? undefined : items
}
