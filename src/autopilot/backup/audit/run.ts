import {createHash} from 'node:crypto'
import {err, ok, ResultAsync, type Result} from 'neverthrow'
import {canonicalText, dependenciesOf, type DependentFacts} from '../../../domain/audit/dependencies.js'
import type {AuditFacts} from '../../../domain/audit/facts.js'
import {omittedParts} from '../../../domain/audit/omissions.js'
import {GRACE_MS} from '../../../domain/audit/runs.js'
import type {ClusterResources} from '../../../domain/cluster/resources.js'
import {compact} from '../../../domain/compact.js'
import type {Failure} from '../../../domain/failure.js'
import type {Guest} from '../../../domain/guest.js'
import {nextDue} from '../../../domain/job/last-run.js'
import type {TaskSummary} from '../../../domain/task/task.js'
import {isInFuture} from '../../../domain/time/clock.js'
import {ClusterRepository} from '../../../repositories/cluster/cluster.js'
import {JobRepository} from '../../../repositories/cluster/jobs.js'
import {TaskRepository} from '../../../repositories/node/tasks.js'
import type {Pve} from '../../../repositories/pve.js'
import {BackupAuditService} from '../../../services/audit/audit.js'
import {identifyCluster} from '../../../services/backup-test/identify.js'
import {within} from '../../../services/operation/within.js'
import type {Autopilot} from '../../core/autopilot.js'
import {machineOf, serviceHost} from '../../core/settings/location.js'
import {ALL_NODES} from '../../core/settings/monitored.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import {isInCluster, primaryTarget, primaryTargets, type BackupTarget} from '../../core/settings/target.js'
import type {AuditedFault} from '../../core/state/catalog-records.js'
import {StoredValue} from '../../core/state/stored-value.js'
import {AUDIT_FAILURE} from '../catalog/audited.js'
import {assess} from '../catalog/verdict.js'
import {mayConflictWithJob} from '../job-settings.js'
import {refreshTargets} from '../verify.js'
import {hiddenPoolsInExcept} from './hidden-pools.js'
import {withLookups} from './lookups.js'
import {recordAudit} from './record.js'
import {StoredConfigs} from './saved-configs.js'
import {trackSchedules} from './schedules.js'
import {serviceOfGuest} from './scope.js'

/** Times are in ms since 1970, by the server's clock. */
interface LastAudit {
  readonly auditedAt: number
  readonly dueAt: number
  /** True if something could not be checked. */
  readonly needsRecheck: boolean
  /** Digest of the facts that the open findings depend on. */
  readonly causes?: string
  /** Digest of the jobs and settings that were audited. */
  readonly inputs: string
  /** Digest of what was known about the backups, the tests and the cluster. */
  readonly evidence: string
  /** When the newest backup task that the audit covers ended. */
  readonly lastEnd: number
}

const LAST_AUDIT = new StoredValue<LastAudit>('last-audit')

const POLL_TIMEOUT_MS = 8000
/** After this time, an audit reads a saved configuration of every guest again, which wakes the backup disks. */
const MAX_AGE_MS = 12 * 3_600_000
/** Applies instead of `MAX_AGE_MS` while a service has a problem or a `max_age`, or after an incomplete audit. */
const RECHECK_MS = 3_600_000
/** Limits the audits of a job that runs every few minutes. */
const MIN_GAP_MS = 30 * 60_000
/** The user of the tasks that the Proxmox scheduler starts. */
const SCHEDULER = 'root@pam'

/**
 * Keeps the results of `homelab proxmox backup audit` in the catalog up to date, using only GET requests. Audits if a
 * job has ended or should have started, if jobs, settings, backups, tests or the cluster have changed, or if the last
 * audit is old. Otherwise sends three requests. Never fails: if the cluster does not answer, the recorded findings stay,
 * and the guests of jobs become unknown.
 * @param isAsked true if somebody waits for the result. It is then at most an hour old, and findings are checked again.
 */
export async function auditIfDue(autopilot: Autopilot, {isAsked = false} = {}): Promise<void> {
  const {settings, signal, state} = autopilot
  if (!settings.monitoring.cluster || state.updating().has(ALL_NODES)) return

  const pve = await autopilot.cluster()
  const result = pve.isOk() ? await pollAndAudit(autopilot, pve.value, isAsked) : pve
  if (result.isOk()) AUDIT_FAILURE.delete(state, '')
  else if (!signal.aborted) AUDIT_FAILURE.set(state, '', result.error.message)
}

/** Audits after a command has backed up guests, because without a daemon nothing else would report their findings. */
export async function auditAfterBackups(autopilot: Autopilot, services: readonly ServiceSettings[]): Promise<void> {
  if (services.some(isInCluster) && !autopilot.signal.aborted) await auditIfDue(autopilot, {isAsked: true})
}

async function pollAndAudit(autopilot: Autopilot, pve: Pve, isAsked: boolean): Promise<Result<void, Failure>> {
  const {catalog, installation, settings, signal, state} = autopilot
  const visibleJobs = pve
    .repository(JobRepository)
    .list()
    .orElse((failure) => (failure.kind === 'permission' ? ok([]) : err(failure)))
  const requests = [
    visibleJobs,
    pve.repository(TaskRepository).recent(),
    pve.repository(ClusterRepository).resources(),
  ] as const
  const polled = await within(ResultAsync.combine(requests), POLL_TIMEOUT_MS)
  if (polled.isErr()) return err(polled.error)

  const [jobs, tasks, resources] = polled.value
  const ignore = (await installation.auditIgnore?.()) ?? []
  const others = settings.services.filter((service) => service.backup && !isInCluster(service))
  const inputs = digest([
    jobs.map((job) => ({...job, nextRunAt: undefined})),
    ignore,
    settings.services
      .filter(isInCluster)
      .map(({backup, maxAgeMs, name, notBackedUp, storage}) => [name, backup, storage, maxAgeMs, notBackedUp]),
    settings.services.filter(mayConflictWithJob).map(({name, retention, schedule}) => [name, schedule, retention]),
    // These services may back up the mounts of a guest.
    others.map((service) => [machineOf(service), service.paths, service.compose, service.exclude]),
    settings.backup.maxAgeMs,
    settings.backup.storage,
    settings.backup.fallbackStorage,
    settings.except,
    hiddenPoolsInExcept(autopilot),
    settings.copies.map(({name}) => name),
  ])
  const last = LAST_AUDIT.get(state, '')
  const {auditedAt = 0, lastEnd = 0} = last ?? {}
  const now = Math.floor(pve.serverClock.now())

  // While a job is failing, any backup can be the fix.
  const isFailing = catalog.openFindings().some(({audit}) => audit?.job !== undefined)
  const allBackups = tasks.filter(({type}) => type === 'vzdump')
  const backups = allBackups.filter(({user}) => isAsked || isFailing || user === SCHEDULER)
  const ended = backups.some(isRunning) ? [] : backups.filter((task) => endOf(task) > lastEnd)
  const isGapOver = isAsked || now - auditedAt >= MIN_GAP_MS
  const hasNews = ended.some((task) => (task.state === 'failed') !== isFailing || isGapOver)
  // During a run, the list of backups changes with every guest.
  const hasEvidence = (isGapOver || !allBackups.some(isRunning)) && evidenceOf(autopilot, resources) !== last?.evidence
  const isOld = now >= (last?.dueAt ?? 0) || isInFuture(auditedAt, now)
  const isWanted = isAsked && (last?.needsRecheck === true || now - auditedAt >= RECHECK_MS)
  const isCurrent = !hasNews && !hasEvidence && !isOld && !isWanted && inputs === last?.inputs
  if (isCurrent && !(isAsked && (await mayBeFixed(autopilot, pve, resources, last)))) return ok()

  // The scans tell which guests the autopilot backs up itself.
  await refreshTargets(autopilot.fresh(), guestTargets(autopilot), 0)
  await identifyCluster(pve, autopilot.testRecord)
  const evidence = evidenceOf(autopilot, resources)
  const skip = (guest: Guest) => guest.template && serviceOfGuest(autopilot, guest) === undefined
  const testVmids = settings.restoreTests.vmids
  const savedConfigs = new StoredConfigs(state, now, now - MAX_AGE_MS)
  const facts = await pve.service(BackupAuditService).collect({savedConfigs, signal, skip, templates: true, testVmids})
  if (facts.isErr()) return err(facts.error)

  const hasOmissions = facts.value.audited.some((subject) => omittedParts(subject, facts.value).length > 0)
  const hosts = hasOmissions ? compact(others.map((service) => serviceHost(service))) : []
  const located = hosts.length === 0 ? facts.value : await withLookups(autopilot, facts.value, hosts)
  if (signal.aborted || settings !== autopilot.settings) return ok()

  state.transaction(() => {
    // Another process may have recorded a newer audit meanwhile.
    if ((LAST_AUDIT.get(state, '')?.auditedAt ?? 0) !== auditedAt) return

    const {hasGaps, hasProblem} = recordAudit(autopilot, trackSchedules(autopilot, located), ignore)
    const hasAgeLimit = [settings.backup, ...settings.services].some(({maxAgeMs}) => maxAgeMs !== undefined)
    const expiresAt = savedConfigs.save() + MAX_AGE_MS
    const recheckAt = hasGaps || hasProblem || hasAgeLimit ? now + RECHECK_MS : Infinity
    const dueAt = Math.min(expiresAt, recheckAt, ...runDeadlines(facts.value))
    LAST_AUDIT.set(state, '', {
      auditedAt: now,
      dueAt: Math.max(dueAt, now + MIN_GAP_MS),
      inputs,
      evidence,
      needsRecheck: hasGaps,
      causes: causesIn(autopilot, facts.value),
      lastEnd: Math.max(isInFuture(lastEnd, now) ? 0 : lastEnd, ...ended.map(endOf)),
    })
  })
  return ok()
}

/** The open faults whose fix the poll may not see, such as a changed disk option. It does see a first backup. */
function openFaults({catalog}: Autopilot): AuditedFault[] {
  const faults = catalog.openFindings().flatMap(({audit}) => audit?.faults ?? [])
  return faults.filter(({code}) => code !== 'first-backup-pending')
}

/** True if something has changed that an open finding depends on. */
async function mayBeFixed(
  autopilot: Autopilot,
  pve: Pve,
  {guests}: ClusterResources,
  last: LastAudit,
): Promise<boolean> {
  const faults = openFaults(autopilot)
  if (faults.length === 0) return false

  const facts = await pve.service(BackupAuditService).collectFor(dependenciesOf(faults), guests, autopilot.signal)
  return facts.isErr() || digestOfCauses(autopilot, facts.value) !== last.causes
}

/** Returns the digest that `mayBeFixed` will find while nothing changes. */
function causesIn(
  autopilot: Autopilot,
  {audited, reportedAddresses: _, testGuests: __, ...cluster}: AuditFacts,
): string {
  const {needsCluster, vmids} = dependenciesOf(openFaults(autopilot))
  const configs = new Map(vmids.map((vmid) => [vmid, audited.find(({guest}) => guest.vmid === vmid)?.config]))
  const {notifications} = cluster
  return digestOfCauses(autopilot, {cluster: needsCluster ? cluster : undefined, configs, notifications})
}

function digestOfCauses(autopilot: Autopilot, facts: DependentFacts): string {
  const {catalog, settings} = autopilot
  // The backup of a folder can answer a mount that vzdump leaves out.
  const others = openFaults(autopilot).some(({isOmission}) => isOmission) ? settings.services : []
  const newest = others.map((service) => {
    const [replica] = isInCluster(service) ? [] : catalog.replicas(primaryTarget(settings, service))
    return replica?.receipt.id
  })
  return digest([canonicalText(facts), newest])
}

function guestTargets({settings}: Autopilot): BackupTarget[] {
  return primaryTargets(settings).filter(({service}) => isInCluster(service))
}

/** A digest of the facts that can change an audit's result, as far as they are known without a request for each guest. */
function evidenceOf(autopilot: Autopilot, {guests, nodes, storages}: ClusterResources): string {
  const {catalog, testRecord} = autopilot
  const scans = guestTargets(autopilot).map((target) => {
    const [newest] = catalog.replicas(target)
    const findings = catalog.openFindings(target.service.name).map(({id}) => id)
    const isListed = catalog.scan(target)?.failure === undefined
    return [isListed, newest?.receipt.id, newest && assess(newest).condition, findings]
  })
  // Proxmox VE lists its resources in a changing order.
  const cluster = [
    ...nodes.map(({node, status}) => `${node} ${status}`),
    ...storages.map(({available, node, storage}) => `${node}/${storage} ${available}`),
    ...guests.map(({node, pool = '', vmid}) => `${node}/${vmid} ${pool}`),
  ].sort()
  return digest([scans, cluster, testRecord?.list()[0]])
}

function isRunning({state}: TaskSummary): boolean {
  return state === 'running'
}

/** The times at which the next run of each job would count as missed, in ms since 1970. */
function runDeadlines({jobs = [], nodes, nowMs}: AuditFacts): number[] {
  const histories = compact([...nodes.values()].map(({history}) => history))
  return histories.flatMap(({runs, timeZone}) =>
    jobs
      .filter(({enabled, id}) => enabled && runs.has(id))
      .map((job) => {
        const starts = runs.get(job.id)!.map(({startedAt}) => Date.parse(startedAt))
        return (nextDue(job, Math.max(nowMs - GRACE_MS, ...starts), timeZone) ?? Infinity) + GRACE_MS
      }),
  )
}

function endOf({endedAt}: {readonly endedAt?: string}): number {
  return endedAt === undefined ? 0 : Date.parse(endedAt)
}

function digest(value: unknown): string {
  return createHash('sha256').update(JSON.stringify(value)).digest('hex')
}
