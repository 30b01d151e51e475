import fs from 'node:fs'
import {ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../../domain/failure.js'
import {homelab, prose, sentences, type Prose} from '../../domain/text/advice.js'
import {didYouMean} from '../../domain/text/suggest.js'
import {zonedTimeFormatter} from '../../domain/time/format.js'
import {nextStep} from '../core/alert.js'
import type {Autopilot} from '../core/autopilot.js'
import {unescaped, volatileTest} from '../core/programs/exclude-patterns.js'
import {isWithin} from '../core/programs/paths.js'
import {repositoryAddress, withoutLogin} from '../core/settings/location.js'
import {monitored} from '../core/settings/monitored.js'
import {
  CLUSTER_EXPORT,
  isActive,
  isInCluster,
  primaryTarget,
  targetsOf,
  type BackupTarget,
} from '../core/settings/target.js'
import type {StoredFinding, FindingDraft, FindingCode} from '../core/state/catalog-records.js'
import {isConfigured} from '../monitoring/departures.js'
import {isConsequence, isReplaced, withCauses} from '../problems/causes.js'
import {recovered} from '../problems/ledger.js'
import type {Ending, Problem, Report} from '../problems/problem.js'
import {findingSubject, serviceSubject} from '../problems/subject.js'
import {makesBackups} from './catalog/audited.js'
import {
  adviceFor,
  ALL_SERVICES,
  canAcknowledge,
  isOmission,
  reconcile,
  type FindingChanges,
  type FindingScope,
} from './catalog/findings.js'
import {targetStatus} from './catalog/target-status.js'
import {assess, isStored} from './catalog/verdict.js'
import {plural, findingReport, findingReports} from './finding-alerts.js'
import {dismissPaused, isAboutPaused, isJustResumed} from './paused-destinations.js'
import {forgetReplicas} from './replica-ids.js'
import {hasDeletedRecentBackup} from './requested-deletions.js'
import {unsavedPartChanges} from './unsaved-parts.js'
import {excludeFindings} from './unsupported-excludes.js'

/** The kinds of findings that the stored backups at a destination can have: too old, deleted or damaged. */
export const REPLICA_FINDINGS = ['backup-too-old', 'history-deleted', 'replica-damaged'] as const

type FixTest = (finding: StoredFinding) => boolean

/**
 * Saves the current backup problems, and reports them to the ledger. A consequence of an open
 * finding is neither kept nor reported. If it outlasts its cause, the next check finds it again. The same applies to
 * the findings of a paused destination.
 * @param isFixed false for a finding that has ended without evidence against its cause. It gets no all-clear.
 */
export function applyFindings(
  autopilot: Autopilot,
  {current, opened, resolved}: FindingChanges,
  isFixed: FixTest = () => true,
): void {
  if (current.length + opened.length + resolved.length === 0) return

  const {catalog, ledger, state} = autopilot
  state.transaction(() => {
    for (const finding of current) catalog.saveFinding(finding)

    for (const finding of resolved) catalog.forgetFinding(finding)

    dismissPaused(autopilot)
    const open = catalog.openFindings()
    const consequences = open.filter((candidate) => isConsequence(candidate, open))
    for (const finding of consequences) catalog.forgetFinding(finding)

    // A problem can leave a notice behind, such as a damaged backup that is no longer the newest. That is no news.
    const isKnown = (finding: StoredFinding) =>
      canAcknowledge(finding) && resolved.some((other) => other.severity === 'problem' && isAboutSame(other, finding))
    const news = opened.filter((finding) => !finding.isRepeat && !isKnown(finding) && !isConsequence(finding, open))
    const audible = news.filter((finding) => !isAboutPaused(autopilot, finding))
    const alerts = findingReports(autopilot, audible).map((report) => ({...report, isNew: true}))
    const others = open
      .filter((finding) => current.some(({id}) => id === finding.id) && !consequences.includes(finding))
      .filter(({id}) => !alerts.some(({subject}) => subject.key === id))

    const deservesAllClear = (finding: StoredFinding): boolean => {
      // Several parts share one alert, so only the end of the last one is an all-clear.
      if (isOmission(finding) && open.some((other) => isOmission(other))) return false

      const isAwaited = finding.severity === 'problem' || finding.audit?.job !== undefined
      const isGone = !isReplaced(finding, open) && !opened.some((other) => isSuccessor(other, finding))
      const isSilenced = isIntended(autopilot, finding) || isAboutPaused(autopilot, finding)
      return isAwaited && isGone && !isSilenced && isFixed(finding)
    }

    const fixed = new Set(resolved.filter(deservesAllClear).map(({id}) => id))
    ledger.report(
      [...resolved, ...consequences].map((finding) => findingSubject(finding)),
      [...alerts, ...silentReports(autopilot, others)],
      ({subject}) => (fixed.has(subject.key) ? recovered('the problem is resolved') : CLOSED),
    )
  })
}

const CLOSED: Ending = {text: 'the finding was closed'}

function silentReports(autopilot: Autopilot, findings: readonly StoredFinding[]): Report[] {
  return findings
    .filter((finding) => isConfigured(autopilot.settings, findingSubject(finding)))
    .map((finding) => ({...findingReport(autopilot, finding), isSilent: true}))
}

/**
 * Makes the ledger list exactly the open findings, without an alert or an all-clear. For example, the findings of a
 * service that has returned to the config file appear again.
 */
export function listOpenFindings(autopilot: Autopilot): void {
  const {catalog, ledger, state} = autopilot
  const changes = () => {
    const open = catalog.openFindings()
    const unlisted = open.filter((finding) => ledger.find(findingSubject(finding)) === undefined)
    const isClosed = ({subject}: Problem) => subject.kind === 'finding' && !open.some(({id}) => id === subject.key)
    return {closed: ledger.open().filter(isClosed), reports: silentReports(autopilot, unlisted)}
  }

  const expected = changes()
  if (expected.closed.length + expected.reports.length === 0) return

  // Another process may have been in the middle of a change.
  state.transaction(() => {
    const {closed, reports} = changes()
    ledger.report(
      closed.map(({subject}) => subject),
      reports,
      CLOSED,
    )
  })
}

/** True if a new finding is an ended one under another code or subject. The audit compares its faults instead. */
function isSuccessor(next: StoredFinding, ended: StoredFinding): boolean {
  if (next.audit !== undefined || canAcknowledge(next)) return false
  return next.code === ended.code || next.subject === ended.subject
}

function isIntended({settings}: Autopilot, {ignore, service}: StoredFinding): boolean {
  if (ignore === undefined) return false

  const {notBackedUp = [], volatile = []} = settings.services.find(({name}) => name === service) ?? {}
  if (notBackedUp.includes(ignore.subject)) return true
  if (ignore.setting !== 'volatile') return false

  const absolute = volatile.filter((entry) => entry.startsWith('/'))
  if (volatileTest(absolute, [])(ignore.subject)) return true

  // An entry can also name the mount of a Compose service, such as `redis:/data`.
  return volatile.some((entry) => isWithin(ignore.subject, unescaped(entry)))
}

function isAboutSame(a: StoredFinding, b: StoredFinding): boolean {
  return a.code === b.code && a.subject === b.subject
}

export function reportFindings(
  autopilot: Autopilot,
  scope: FindingScope,
  drafts: readonly FindingDraft[],
  isFixed?: FixTest,
): void {
  const {catalog, state, timing} = autopilot
  state.transaction(() =>
    applyFindings(autopilot, reconcile(catalog.findings(scope.service), scope, drafts, timing.now()), isFixed),
  )
}

export function scopeOf({destination, service}: BackupTarget, kinds: readonly FindingCode[]): FindingScope {
  return {service: service.name, codes: kinds, ...(!destination.isPrimary && {destination: destination.name})}
}

/**
 * Updates the alerts about a service's damaged, deleted or overdue backups at one destination. Call it after recording
 * a check result. While a job is running for the service, no new "overdue" alert is raised, because a backup may be on
 * its way.
 */
export function reviewTarget(autopilot: Autopilot, target: BackupTarget): void {
  review(autopilot, target, () => !autopilot.state.isRunning(target.name))
}

function review(autopilot: Autopilot, target: BackupTarget, mayReportAge: () => boolean): void {
  const scope = scopeOf(target, REPLICA_FINDINGS)
  autopilot.state.transaction(() => {
    // Do not alert about damaged or outdated backups of the cluster's configuration. They are on the same disks as the
    // services' backups, whose alerts already reveal a failing disk.
    const isWatched = target.service.backup && target.service.name !== CLUSTER_EXPORT
    const drafts = isWatched ? replicaFindings(autopilot, target) : []
    const due = drafts.filter(
      ({code}) => code !== 'backup-too-old' || isAgeReported(autopilot, target) || mayReportAge(),
    )
    reportFindings(autopilot, scope, due, () => isWatched && hasNewestBackup(autopilot, target))
    if (target.destination.isPrimary) {
      reportFindings(autopilot, scopeOf(target, ['exclude-pattern']), isWatched ? excludeFindings(target.service) : [])
      if (target.service.name !== CLUSTER_EXPORT) reportScan(autopilot, target)
    }
  })
}

/** Lists a first destination that cannot be read. That sends no alert: a backup that fails or is overdue has its own. */
function reportScan(autopilot: Autopilot, target: BackupTarget): void {
  const {catalog, ledger, settings} = autopilot
  const scan = catalog.scan(target)
  const subject = serviceSubject('scan', target.service.name)
  if (scan === undefined || !isConfigured(settings, subject)) return
  if (scan.failure === undefined) return void ledger.report([subject], [], {text: 'the backups can be listed again'})

  const step = nextStep('To check again', homelab`autopilot status`)
  const description = {title: 'backups cannot be checked', text: scan.failure.message, nextStep: step}
  // The backups of a guest are listed through the cluster and its node.
  const causes = isInCluster(target.service) ? [monitored('api'), monitored('service', target.service.name)] : []
  ledger.report([], [withCauses(autopilot, {...description, subject, code: 'backup_notice', causes, isSilent: true})])
}

/** Deleting a damaged or overdue backup ends its finding, but repairs nothing. */
function hasNewestBackup({catalog}: Autopilot, target: BackupTarget): boolean {
  const [newest] = catalog.replicas(target)
  return newest !== undefined && assess(newest).condition !== 'missing'
}

function isAgeReported({catalog}: Autopilot, target: BackupTarget): boolean {
  const scope = scopeOf(target, [])
  return catalog
    .findings(scope.service)
    .some(({destination, code}) => code === 'backup-too-old' && destination === scope.destination)
}

/** Reports overdue backups, and destinations that share a disk. */
export function reviewAll(autopilot: Autopilot): void {
  const {settings, state} = autopilot
  state.transaction(() => {
    dismissPaused(autopilot)
    const targets = settings.services.flatMap((service) => targetsOf(settings, service)).filter(isActive)
    for (const target of targets) review(autopilot, target, () => true)

    reviewDisks(autopilot)
    reviewUnsavedParts(autopilot)
  })
}

/** Reports the unsaved parts of all services at once, so that they share one alert. */
export function reviewUnsavedParts(autopilot: Autopilot): void {
  autopilot.state.transaction(() => applyFindings(autopilot, unsavedPartChanges(autopilot)))
}

/** Looks up a notice by its ID. Fails with `not-found` for an unknown ID, and with `refused` for a problem or warning. */
export function findingToAcknowledge({catalog}: Autopilot, id: string): Result<StoredFinding, Failure> {
  const finding = catalog.findings().find((candidate) => candidate.id === id)
  if (finding === undefined) {
    const ids = catalog.openFindings().map((open) => open.id)
    return fail('not-found', `finding "${id}" not found`, {
      hint: didYouMean(id, ids) || prose`To list the open findings: ${homelab`autopilot status`}`,
    })
  }

  return canAcknowledge(finding)
    ? ok(finding)
    : fail('refused', `${id} is a ${finding.severity}, which stays open until it is fixed: ${finding.message}`, {
        hint:
          finding.code === 'backup-too-old'
            ? prose`${finding.advice}. To allow older backups, set max_age in the config file`
            : sentences(...adviceFor(finding)),
      })
}

/** Closes a notice. The backups that it holds can be pruned after the next backup. */
export function acknowledge(autopilot: Autopilot, finding: StoredFinding, text = 'the notice was acknowledged'): void {
  const {catalog, settings, state, timing} = autopilot
  state.transaction(() => {
    catalog.saveFinding({acknowledgedAt: timing.now(), ...finding})
    autopilot.ledger.report([findingSubject(finding)], [], {text})

    // The acknowledgement covers only the backups that are damaged or missing now. Any further damage is reported
    // again.
    const service = settings.services.find(({name}) => name === finding.service)
    const targets = service === undefined ? [] : targetsOf(settings, service)
    const target = targets.find((candidate) => scopeOf(candidate, []).destination === finding.destination)
    if (target === undefined) return

    for (const replica of catalog.replicas(target)) {
      const {condition} = assess(replica)
      if (condition === 'missing' && finding.code === 'history-deleted') {
        forgetReplicas(autopilot, target, [replica.receipt])
      }

      if (condition === 'damaged' && finding.code === 'replica-damaged') {
        catalog.save(target, {...replica, isAcknowledged: true})
      }
    }

    reviewTarget(autopilot, target)
  })
}

function replicaFindings(autopilot: Autopilot, target: BackupTarget): FindingDraft[] {
  const {destination, service} = target
  const backupOrCopy = destination.isPrimary ? 'backup' : 'copy'
  const where = destination.isPrimary ? '' : ` in ${destination.name}`
  const replicas = autopilot.catalog.replicas(target)
  const newest = replicas.find((replica) => assess(replica).condition !== 'missing')
  const damaged = replicas.filter(
    (replica) => assess(replica).condition === 'damaged' && (!replica.isAcknowledged || replica === newest),
  )
  const missing = replicas.filter((replica) => assess(replica).condition === 'missing')
  const drafts: FindingDraft[] = []

  if (damaged[0] !== undefined) {
    const count = damaged.length === 1 ? `damaged ${backupOrCopy}` : `${damaged.length} damaged ${plural(backupOrCopy)}`
    // The usual advice for a damaged backup is to back up again. That is pointless if the newest backup is intact.
    const isSuperseded = newest !== undefined && isStored(newest)
    drafts.push({
      code: 'replica-damaged',
      subject: '',
      severity: damaged[0] === newest ? 'problem' : 'notice',
      message: `${count}${where}: ${assess(damaged[0]).reason}`,
      advice: isSuperseded
        ? `The newest ${backupOrCopy} is intact, but check the disk for errors`
        : (repairHint(target) ?? prose`Check the disk, then store the data again: ${storeCommand(target)}`),
    })
  }

  if (missing.length > 0) {
    const missingBackups = missing.length === 1 ? `1 ${backupOrCopy}` : `${missing.length} ${plural(backupOrCopy)}`
    drafts.push({
      code: 'history-deleted',
      // Each further deletion is a new notice.
      subject: String(missing.length),
      severity: 'notice',
      message: `someone else deleted ${missingBackups}${where} that the retention policy should have kept`,
      advice: prose`Check who can write to the destination. To see what is left: ${homelab`autopilot backup list ${service.name}`}`,
    })
  }

  return [...drafts, ...overdueFinding(autopilot, target, drafts.length > 0)]
}

function overdueFinding(autopilot: Autopilot, target: BackupTarget, hasOtherProblem: boolean): FindingDraft[] {
  const {catalog, settings, state, timing} = autopilot
  const {destination, name, service} = target
  // The audit judges the runs of Proxmox jobs.
  if (destination.isPrimary && !makesBackups(autopilot, service)) return []
  if (catalog.owningJob(target)?.isRunning && !isAgeReported(autopilot, target)) return []

  const now = timing.now()
  const {isOverdue, newest, reason, state: condition} = targetStatus(autopilot, target, now)
  // Swapping in an empty backup disk must not resolve an "overdue backup" alert. Keep the alert open until the disk has
  // a backup.
  const isStillOverdue = newest === undefined && isAgeReported(autopilot, target)
  if (!(isOverdue || isStillOverdue) || (newest === undefined && hasOtherProblem)) return []

  // The status shows at once a gap that the owner has made, but the next run gets its chance before an alert.
  const isOwnGap = hasDeletedRecentBackup(autopilot, target, now) || isJustResumed(autopilot, target, now)
  if ((isOwnGap || isCatchingUp(autopilot, target)) && !isAgeReported(autopilot, target)) return []
  if (!destination.isPrimary) {
    // Do not report a copy as overdue if there is no newer backup to copy. The overdue backup has its own alert.
    const original = targetStatus(autopilot, primaryTarget(settings, service), now).newest
    if (original === undefined || original.run === newest?.run) return []
  }

  const last = state.lastStep(name, destination.isPrimary ? 'backup' : 'copy')
  const failed = last?.outcome === 'ok' ? undefined : last?.result?.message
  // If listing the destination's backups failed, show that error as the reason why the backup is overdue. It is more
  // helpful than saying that the backup was not checked recently.
  const cause = failed ?? (condition === 'stale' ? catalog.scan(target)?.failure?.message : reason)
  const backupLabel = destination.isPrimary ? 'backup' : `copy in ${destination.name}`
  const formatTime = zonedTimeFormatter(settings.timeZone)
  const age = newest ? `the last ${backupLabel} is from ${formatTime(newest.time)}` : `there is no ${backupLabel} yet`
  return [
    {
      code: 'backup-too-old',
      subject: '',
      severity: 'problem',
      message: cause === undefined ? age : `${age}: ${String(cause)}`,
      advice: overdueAdvice(autopilot, target),
    },
  ]
}

function overdueAdvice({state}: Autopilot, target: BackupTarget): Prose {
  const {destination, name} = target
  if (destination.isSynced) return 'Check the sync job on the backup server'

  // A copy that stalls is ended by its time limit, so a run that is still active is making progress.
  const steps = [...state.activeRuns()].map((run) => state.step(run, name))
  const isCopying = !destination.isPrimary && steps.some((step) => step !== undefined && step.state !== 'done')
  return isCopying
    ? prose`A copy to ${destination.name} is running. To see its progress: ${homelab`autopilot status`}`
    : prose`To try now: ${storeCommand(target)}`
}

/**
 * Returns the destinations that had the same device number at their last scan, and so may share a disk. Skips those
 * already reported. Callers should rescan them before warning, because Linux reuses device numbers.
 */
export function targetsOnSameDevice({catalog, settings}: Autopilot): BackupTarget[] {
  const targets = settings.services.flatMap((service) => targetsOf(settings, service)).filter(isActive)
  const findings = catalog.findings(ALL_SERVICES).filter(({code}) => code === 'shared-disk')
  const reported = new Set(findings.map(({destination}) => destination))
  const unreported = targets.filter(({destination}) => !reported.has(destination.name))
  const byDevice = new Map<number, BackupTarget[]>()
  for (const target of unreported) {
    const {device} = catalog.scan(target) ?? {}
    if (device !== undefined) byDevice.set(device, [...(byDevice.get(device) ?? []), target])
  }

  return [...byDevice.values()]
    .filter((group) => new Set(group.map(({destination}) => destination.name)).size > 1)
    .flat()
}

/**
 * Reports copy destinations that are on the system disk, or on the same disk as another destination. This happens when
 * a destination's own disk is not mounted.
 */
function reviewDisks(autopilot: Autopilot): void {
  const {catalog, settings} = autopilot
  const devices = new Map<string, number>()
  const unseen = new Set<string>()
  // The recorded device number of a paused destination may belong to another disk by now.
  for (const target of settings.services.flatMap((service) => targetsOf(settings, service)).filter(isActive)) {
    const name = target.destination.isPrimary ? '' : target.destination.name
    const scan = catalog.scan(target)
    if (scan?.device !== undefined) devices.set(name, scan.device)
    if (target.service.backup && (scan === undefined || scan.failure !== undefined)) unseen.add(name)
  }

  const disks = new Map([[fs.statSync('/').dev, 'the system disk']])
  const primary = devices.get('')
  if (primary !== undefined) disks.set(primary, 'the same disk as the backups')

  for (const {name} of settings.copies) {
    const scope: FindingScope = {service: ALL_SERVICES, destination: name, codes: ['shared-disk']}
    const device = devices.get(name)
    if (device === undefined) {
      // A destination that was listed without a device is on a server.
      if (!unseen.has(name)) reportFindings(autopilot, scope, [])

      continue
    }

    const sharedDisk = disks.get(device)
    if (sharedDisk === undefined) disks.set(device, `the same disk as ${name}`)

    const draft: FindingDraft = {
      code: 'shared-disk',
      subject: '',
      severity: 'warning',
      message: `the copies in ${name} are on ${sharedDisk}, and would be lost if that disk fails`,
      advice: prose`If ${name} has its own disk, mount it and run: ${homelab`autopilot backup adopt ${name}`}`,
    }
    reportFindings(autopilot, scope, sharedDisk === undefined ? [] : [draft])
  }
}

/** Returns the command that makes a new backup or copy of a service at a destination. */
export function storeCommand(
  {destination, service}: BackupTarget,
  services: readonly string[] = [service.name],
): Prose {
  return destination.isPrimary
    ? homelab`autopilot backup run ${services}`
    : homelab`autopilot backup copy ${services} --to ${destination.name}`
}

/** The steps of restic's troubleshooting guide that work in every version since 0.14. */
export const RESTIC_REPAIR_STEPS =
  'Run `restic check --read-data`, move any damaged files that it names out of the repository, and run `restic repair index` (before restic 0.16: `restic rebuild-index`)'

/**
 * Returns the advice for damage in a restic repository, or undefined for other destinations. Storing the data again is
 * not enough, because restic would reuse the damaged data.
 * @param services all services whose backups in this repository are damaged
 */
export function repairHint(
  target: BackupTarget,
  services: readonly string[] = [target.service.name],
): Prose | undefined {
  const {backup, isImmutable, isPrimary, name} = target.destination
  const address = repositoryAddress(backup)
  // The backups of guests are on a Proxmox storage. Only their copies can be in the repository.
  if (address === undefined || (isPrimary && isInCluster(target.service))) return undefined

  const where = isImmutable
    ? `${name} is immutable, so repair it on the backup server`
    : `Repair ${withoutLogin(address)}, unless you already have`
  const verify = homelab`autopilot backup verify ${services} ${isPrimary ? [] : ['--from', name]}`
  return prose`${where}. ${RESTIC_REPAIR_STEPS}. Then store the data again and verify it: ${storeCommand(target, services)}; ${verify}`
}

/** A shorter schedule makes the last backup too old at once, and the daemon then starts a new one. */
function isCatchingUp({state}: Autopilot, {destination, name, service}: BackupTarget): boolean {
  if (!destination.isPrimary || service.schedule === undefined) return false

  const [current, previous] = state.stepsOf(name, 2, ['backup'])
  if (current === undefined || current.state === 'done' || previous?.outcome !== 'ok') return false
  return state.activeRuns().has(current.run)
}
