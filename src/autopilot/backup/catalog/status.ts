import type {AuditCode} from '../../../domain/audit/codes.js'
import {parseBackupVolume} from '../../../domain/backup/backup.js'
import {compact} from '../../../domain/compact.js'
import {defined} from '../../../domain/defined.js'
import {dictionary} from '../../../domain/dictionary.js'
import {isFailedRestore, repairAdvice} from '../../../domain/restore-test/recorded.js'
import {homelab, prose, sentences, type Prose} from '../../../domain/text/advice.js'
import {formatTimeWithZone} from '../../../domain/time/format.js'
import {isWithin} from '../../core/programs/paths.js'
import type {Component} from '../../core/settings/component.js'
import type {HealthState, Health} from '../../core/settings/health.js'
import {monitored, serviceOf} from '../../core/settings/monitored.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import {copyTargets, isInCluster, primaryTarget, type BackupTarget} from '../../core/settings/target.js'
import {isPlaceholder, type StoredFinding, type Receipt, type Condition} from '../../core/state/catalog-records.js'
import type {AutopilotState, ServiceStep} from '../../core/state/state.js'
import {hasDeclaredStop} from '../../monitoring/stops.js'
import {channelWarnings} from '../../notifications/channel-failures.js'
import {auditedGuest, makesBackups, type AuditedGuest} from './audited.js'
import {adviceFor, ALL_SERVICES, countsAsProblem, noticeExpiry} from './findings.js'
import {untestedDumps} from './load-history.js'
import {ageSecondsOf, targetStatus, type CatalogView, type TargetStatus} from './target-status.js'
import {
  hasPassed,
  isObsoleteSkip,
  testHistory,
  type ServiceTest,
  type ServiceTestResult,
  type TestView,
} from './test-outcome.js'
import {lastChange, rejectedUpdate, unstartedUpdate} from './update-status.js'
import {problemOf} from './verdict.js'

/** One piece of evidence for the status of a backup: what was observed, at which destination, and when. */
interface Evidence {
  readonly what: string
  readonly where?: string
  readonly at: string
}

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
  /** Number of updates that the last check found. */
  readonly updates?: number
  /** Why the last update did not start, or which versions were rolled back. The service can still be `ok`. */
  readonly updateWarning?: string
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
  /** The certificates that expire within their `certificate_days`. They do not affect `state`. */
  readonly certificateWarnings?: readonly string[]
  /** The notification channels whose last delivery failed. They concern every service, and do not affect `state`. */
  readonly alertWarnings?: readonly Prose[]
  /** The most urgent reason why the service's state is not `ok`. */
  readonly problem?: Prose
  /** Why the backup is unverified. Set only if `problem` already holds a more urgent message. */
  readonly backupDoubt?: string
  readonly copies?: readonly CopyStatus[]
}

/** The status of a service's newest backup copy at one destination. */
export interface CopyStatus {
  readonly place: string
  readonly state: Condition
  /** Time of the backup that was copied. */
  readonly createdAt?: string
  readonly ageSeconds?: number
  /** Set if the copy counts as ok while its destination is offline as planned, such as an unplugged USB disk. */
  readonly offline?: true
  readonly problem?: string
}

/** An unacknowledged problem or notice, as `--json` and the dashboard show it. */
export interface FindingStatus extends Pick<
  StoredFinding,
  'destination' | 'id' | 'isCritical' | 'message' | 'severity'
> {
  readonly kind: StoredFinding['code']
  /** The code of a finding of the backup audit. */
  readonly code?: AuditCode
  readonly nextSteps: readonly Prose[]
  readonly openedAt: string
  /** The run IDs of the backups that are protected from pruning because of this problem. */
  readonly heldRuns?: readonly string[]
  readonly holdExpiresAt?: string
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
  const updates = state.updates()
  const allFindings = catalog.openFindings()
  const recorded = view.testRecord?.list()
  const certificates = [...checked.values()].filter(({kind}) => kind === 'certificate')
  const alertWarnings = nonEmpty(channelWarnings(state, settings.channels))
  return settings.services.map((service) => {
    const {name, type} = service
    const isBackedUp = service.backup || service.isGone === true
    const primary = primaryTarget(settings, service)
    const stored = targetStatus(view, primary, now)
    const targets = service.backup ? copyTargets(settings, [service]) : []
    const copied = targets.map((target) => ({target, status: targetStatus(view, target, now)}))
    const copies = copied.map(({status, target}) => copyStatus(state, target, status))
    const findings = findingsAbout(allFindings, service, targets)
    const audited = auditedGuest(view, service)
    const isOwn = !service.backup || makesBackups(view, service)
    const backup = isOwn ? backupState(service, stored) : auditedState(audited, stored, findings)
    const savedAt = isOwn ? stored.newest?.time : Math.max(stored.newest?.time ?? 0, audited.savedAt ?? 0) || undefined
    const unsaved = service.backup ? addedPaths(service, stored.newest) : []
    const excluded = stored.newest?.components?.filter(({isIntended, leftOut}) => leftOut && !isIntended) ?? []
    const {health, healthState, outside} = healthOf(state, service, checked)
    const ownCertificates = certificates.filter((certificate) => serviceOf(certificate) === name)
    const {current, latest} = testHistory(view, service, recorded)
    const isTestFailed = current?.result === 'failed' && !service.isGone && !isIgnoredTest(current, audited)
    const isDatedAhead =
      isOwn && backup === 'unverified' && stored.newest !== undefined && stored.ageSeconds === undefined
    const update = service.isGone ? {} : unstartedUpdate(state, name, health)
    const rejected = service.update && !service.isGone ? rejectedUpdate(state, name) : undefined

    const problems = [
      interruptedRestore(state, name),
      health?.state === 'maintenance' ? undefined : health?.problem,
      stepProblem(failedStep(state, service, isOwn ? 0 : savedAt)),
      update.problem,
      isTestFailed ? testProblem(name, current) : undefined,
      backup === 'damaged' || isDatedAhead ? stored.reason : undefined,
      findings.find(countsAsProblem)?.message,
      // The findings are only a cache. They may be newer than the newest backup that still exists.
      service.backup && stored.newest ? problemOf(stored.newest) : undefined,
      audited.problem,
      isOwn && audited.doubt === undefined ? missedBackup(state, service, savedAt) : undefined,
      unsaved[0] && `${unsaved[0].name} has not been backed up yet`,
      backup === 'missing' ? lostPrimary(copies) : undefined,
      copies.find((copy) => copy.state !== 'ok' && copy.state !== 'unverified')?.problem,
      outside?.state === 'down' ? `not reachable from outside: ${outside.problem}` : undefined,
    ].filter((problem) => problem !== undefined)
    const isUnscanned = isOwn && backup === 'unverified' && !isDatedAhead
    const unchecked = isUnscanned ? (stored.reason ?? 'they were not scanned yet') : audited.doubt
    const backupDoubt = unchecked && `cannot check its backups: ${unchecked}`
    const doubt = backupDoubt ?? copies.find((copy) => copy.state === 'unverified')?.problem
    const mayWait = !isOwn || findings.some(({audit}) => audit?.code === 'first-backup-pending')
    const isProblem = problems.length > 0 || (backup === 'missing' && !mayWait) || backup === 'stale'

    return {
      name,
      type,
      state: isProblem ? 'problem' : stateWithoutProblem(backup, doubt),
      backup,
      evidence: [
        ...(isBackedUp ? evidenceOf(view, primary, stored) : []),
        ...copied.flatMap(({status, target}) => evidenceOf(view, target, status)),
        ...(health ? [{what: `health checks: ${health.state}`, at: iso(health.checkedAt)}] : []),
      ],
      ...testStatus(current, latest, savedAt),
      ...defined({
        leftOut: nonEmpty([...excluded, ...unsaved]),
        warnings: nonEmpty(stored.newest?.warnings ?? []),
        findings: nonEmpty(findings.map((finding) => findingStatus(finding))),
        backupTime: savedAt === undefined ? undefined : iso(savedAt),
        backupAgeSeconds: ageSecondsOf(savedAt, now),
        sizeBytes: stored.newest && isPlaceholder(stored.newest) ? undefined : stored.newest?.sizeBytes,
        updates: updates.get(name)?.filter((update) => update.state === undefined).length,
        updateWarning: service.update && (update.warning ?? rejected),
        notLoadTested: service.backup ? nonEmpty(untestedDumps(state, name, stored.newest)) : undefined,
        health: healthState,
        checkedAt: health && iso(health.checkedAt),
        certificateWarnings: nonEmpty(compact(ownCertificates.map(({problem}) => problem))),
        alertWarnings,
        guest: service.guestName,
        problem: problems[0] ?? doubt,
        backupDoubt: problems.length > 0 ? backupDoubt : undefined,
        copies: nonEmpty(copies),
      }),
    }
  })
}

function stateWithoutProblem(backup: ServiceStatus['backup'], doubt: string | undefined): ServiceStatus['state'] {
  if (doubt !== undefined) return 'unknown'
  return backup === 'missing' ? 'pending' : 'ok'
}

/** Returns the results that still count for a service and its external URL, and the health state to show. */
function healthOf(
  state: AutopilotState,
  {isGone, name}: ServiceSettings,
  checked: ReadonlyMap<string, Health>,
): {health?: Health | undefined; healthState?: HealthState | undefined; outside?: Health | undefined} {
  // Health checks from before a service was deleted, stopped or started no longer matter.
  if (isGone) return {}
  if (hasDeclaredStop(state, name)) return {healthState: 'stopped'}

  const health = checked.get(name)
  if (health?.state === 'stopped') return {healthState: 'unknown'}
  return {health, healthState: health?.state, outside: checked.get(monitored('external', name).name)}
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
  const hasProblem = findings.some((finding) => countsAsProblem(finding) && finding.destination === undefined)
  return backup === 'ok' && (hasProblem || restoreTest === 'failed') ? 'problem' : backup
}

/**
 * Returns the state of a backup copy to show to users. Even an intact copy is shown as `problem` while its destination
 * has an open problem.
 */
export function copyVerdict({findings = []}: ServiceStatus, {place, state}: CopyStatus): Condition | 'problem' {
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
  {isGone, name}: ServiceSettings,
  jobBackupAt = 0,
): ServiceStep | undefined {
  if (isGone) return undefined

  const attempt = state.lastAttempt(name, 'backup')
  const backup = (attempt?.startedAt ?? 0) < jobBackupAt ? undefined : attempt
  const steps = [backup, lastChange(state, name)]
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

function stepProblem(step: ServiceStep | undefined): string | undefined {
  if (step === undefined) return undefined
  return step.state === 'done' ? String(step.result?.message) : `run ${step.run} has not finished`
}

function backupState({backup, isGone}: ServiceSettings, {state}: TargetStatus): ServiceStatus['backup'] {
  if (!isGone) return backup ? state : 'off'
  // The guest was deleted, so do not report its backups as overdue or missing. It cannot be backed up any more, and the
  // user may have removed its backups on purpose.
  return state === 'ok' || state === 'stale' || state === 'missing' ? 'gone' : state
}

/** The backup state of a guest that the autopilot only watches. Its scans add damage, which shows only on reading. */
function auditedState(audited: AuditedGuest, stored: TargetStatus, findings: readonly StoredFinding[]): Condition {
  if (stored.state === 'damaged') return 'damaged'
  if (stored.state === 'stale' && findings.some(({severity}) => severity === 'problem')) return 'stale'
  if (audited.doubt !== undefined) return 'unverified'
  return audited.savedAt === undefined ? 'missing' : 'ok'
}

function isIgnoredTest({backup}: ServiceTest, {ignoredTest}: AuditedGuest): boolean {
  return backup !== undefined && backup.volume === ignoredTest
}

function copyStatus(records: AutopilotState, {destination, name}: BackupTarget, status: TargetStatus): CopyStatus {
  const {ageSeconds, newest, state} = status
  const place = destination.name
  const last = records.lastStep(name, 'copy')
  const failed = last !== undefined && last.state === 'done' && last.outcome !== 'ok' ? stepProblem(last) : undefined
  const reason = status.reason ?? (destination.isSynced ? 'check the sync job on its backup server' : failed)
  const summaries = {
    damaged: `${place} has a damaged copy`,
    missing: `${place} has no copy`,
    stale: `${place} has only an old copy of the backup`,
    unverified: `the state and age of the backup copies in ${place} are unknown`,
  }
  const problem = state === 'ok' ? undefined : [summaries[state], reason].filter(Boolean).join(': ')
  const isOffline = state === 'ok' && status.evidence.some(({kind}) => kind === 'scan-failed')
  const createdAt = newest && iso(newest.time)
  return {place, state, ...defined({createdAt, ageSeconds, problem}), ...(isOffline && {offline: true})}
}

function findingsAbout(
  findings: readonly StoredFinding[],
  service: ServiceSettings,
  copies: readonly BackupTarget[],
): StoredFinding[] {
  return findings.flatMap((finding): StoredFinding[] => {
    if (finding.guestDisk !== undefined) return finding.guestDisk.service === service.name ? [finding] : []
    if (!service.backup) return []
    if (finding.audit === undefined) return concernsService(finding, service, copies) ? [finding] : []

    // A failed job is only a warning for a guest that has been backed up since.
    const faults = finding.audit.faults.filter((fault) => fault.service === service.name)
    const severity = faults.some((fault) => fault.severity === 'problem') ? 'problem' : 'warning'
    return faults.length === 0 ? [] : [{...finding, severity}]
  })
}

function concernsService(
  {destination, code, service, subject}: StoredFinding,
  settings: ServiceSettings,
  copies: readonly BackupTarget[],
): boolean {
  const {name} = settings
  // Proxmox guests are not stored in the backup folder.
  if (code === 'low-space' && destination === undefined) return !isInCluster(settings)
  // A permission problem lists the affected services in `subject`, one per line. An empty list means that all services
  // are affected.
  if (code === 'not-restorable' || (code === 'access-missing' && subject !== '')) {
    return subject.split('\n').includes(name)
  }

  // Ignore problems with a destination that has been removed from the config file.
  const isConfigured = destination === undefined || copies.some((target) => target.destination.name === destination)
  return isConfigured && (service === name || service === ALL_SERVICES)
}

/** Returns the paths that were added to the config file after the newest backup. */
function addedPaths({name, paths}: ServiceSettings, newest: Receipt | undefined): Component[] {
  const components = newest?.components ?? []
  if (components.every(({leftOut}) => leftOut !== undefined)) return []
  return paths
    .filter((path) => !components.some((component) => isWithin(path, component.name)))
    .map((path) => ({
      name: path,
      leftOut: 'the path was added after the last backup',
      remedy: homelab`autopilot backup run ${name}`,
    }))
}

/**
 * Returns the evidence for the status of a service's latest backup at one destination, such as when it was last listed
 * and verified.
 */
function evidenceOf({catalog}: CatalogView, target: BackupTarget, {evidence, newest}: TargetStatus): Evidence[] {
  const {address, seenAt} = catalog.scan(target) ?? {}
  const noun = target.destination.isPrimary ? 'backup' : 'copy'
  const where = defined({where: address})
  if (evidence.length === 0) return seenAt === undefined ? [] : [{what: `no ${noun}`, ...where, at: iso(seenAt)}]

  return evidence
    .filter(({kind}) => kind !== 'scan-failed')
    .map((observation) => {
      const at = iso(observation.at)
      if (observation.kind === 'scanned') {
        return {what: newest ? `${noun} ${newest.id}` : `no intact ${noun}`, ...where, at}
      }

      if (observation.kind === 'damaged') return {what: `read failed: ${observation.message}`, ...where, at}
      return {what: `${noun} was ${observation.kind}`, ...where, at}
    })
}

function nonEmpty<T>(items: readonly T[]): readonly T[] | undefined {
  return items.length === 0 ? undefined : items
}
