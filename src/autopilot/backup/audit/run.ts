import {createHash} from 'node:crypto'
import {err, ok, ResultAsync} from 'neverthrow'
import type {AuditFacts} from '../../../domain/audit/facts.js'
import {GRACE_MS} from '../../../domain/audit/runs.js'
import {nextDue} from '../../../domain/job/last-run.js'
import {isInFuture} from '../../../domain/time/clock.js'
import {JobRepository} from '../../../repositories/cluster/jobs.js'
import {TaskRepository} from '../../../repositories/node/tasks.js'
import {BackupAuditService} from '../../../services/audit/audit.js'
import {within} from '../../../services/operation/within.js'
import type {Autopilot} from '../../core/autopilot.js'
import {ALL_NODES} from '../../core/settings/monitored.js'
import {isInCluster, primaryTargets} from '../../core/settings/target.js'
import {recordAudit} from './record.js'
import {refreshTargets} from '../verify.js'
import {StoredValue} from '../../core/state/stored-value.js'

/** Times are in ms since 1970, by the server's clock. */
interface LastAudit {
  readonly auditedAt: number
  readonly dueAt: number
  /** Digest of the jobs and settings that were audited. */
  readonly inputs: string
  /** When the newest backup task that the audit covers ended. */
  readonly lastEnd: number
}

const LAST_AUDIT = new StoredValue<LastAudit>('last-audit')

const POLL_TIMEOUT_MS = 8000
/** An audit reads a saved configuration of every guest, which wakes the backup disks. */
const MAX_AGE_MS = 12 * 3_600_000
/** Applies instead of `MAX_AGE_MS` while a service has a problem, or after an incomplete audit. */
const RECHECK_MS = 3_600_000
/** Limits the audits of a job that runs every few minutes. */
const MIN_GAP_MS = 30 * 60_000
/** The user of the tasks that the Proxmox scheduler starts. */
const SCHEDULER = 'root@pam'

/**
 * Keeps the findings of `homelab proxmox backup audit` in the catalog up to date, using only GET requests. Audits if a
 * job has ended or should have started, if jobs or settings have changed, or if the last audit is old. Otherwise sends
 * two requests. Never fails: if the cluster does not answer, the recorded findings stay.
 */
export async function auditIfDue(autopilot: Autopilot): Promise<void> {
  const {catalog, installation, settings, signal, state} = autopilot
  if (!settings.monitoring.cluster || state.updating().has(ALL_NODES)) return
  const pve = (await autopilot.cluster()).unwrapOr(undefined)
  if (pve === undefined) return
  const visibleJobs = pve
    .repository(JobRepository)
    .list()
    .orElse((failure) => (failure.kind === 'permission' ? ok([]) : err(failure)))
  const requests = [visibleJobs, pve.repository(TaskRepository).recent()] as const
  const polled = await within(ResultAsync.combine(requests), POLL_TIMEOUT_MS)
  if (polled.isErr()) return

  const [jobs, tasks] = polled.value
  const ignore = (await installation.auditIgnore?.()) ?? []
  const inputs = digest([
    jobs.map((job) => ({...job, nextRunAt: undefined})),
    ignore,
    settings.services.filter(isInCluster).map(({backup, name, storage}) => [name, backup, storage]),
    settings.backup.storage,
    settings.except,
    settings.copies.map(({name}) => name),
  ])
  const last = LAST_AUDIT.get(state, '')
  const {auditedAt = 0, lastEnd = 0} = last ?? {}
  const now = Math.floor(pve.serverClock.now())

  // While a job is failing, any backup can be the fix.
  const isFailing = catalog.openFindings().some(({audit}) => audit?.job !== undefined)
  const backups = tasks.filter(({type, user}) => type === 'vzdump' && (isFailing || user === SCHEDULER))
  const isRunning = backups.some((task) => task.state === 'running')
  const ended = isRunning ? [] : backups.filter((task) => endOf(task) > lastEnd)
  const hasNews = ended.some((task) => (task.state === 'failed') !== isFailing || now - auditedAt >= MIN_GAP_MS)
  const isOld = now >= (last?.dueAt ?? 0) || isInFuture(auditedAt, now)
  if (!hasNews && !isOld && inputs === last?.inputs) return

  const facts = await pve.service(BackupAuditService).collect({signal})
  if (facts.isErr()) return
  // The catalog must know the same backups. Otherwise it would call them overdue when a job's failure is resolved.
  const targets = primaryTargets(settings).filter(({service}) => isInCluster(service))
  await refreshTargets(autopilot.fresh(), targets, 0)
  if (signal.aborted || settings !== autopilot.settings) return
  state.transaction(() => {
    // Another process may have recorded a newer audit meanwhile.
    if ((LAST_AUDIT.get(state, '')?.auditedAt ?? 0) !== auditedAt) return
    const {needsRecheck} = recordAudit(autopilot, facts.value, ignore)
    const dueAt = Math.min(now + (needsRecheck ? RECHECK_MS : MAX_AGE_MS), ...runDeadlines(facts.value))
    LAST_AUDIT.set(state, '', {
      auditedAt: now,
      dueAt: Math.max(dueAt, now + MIN_GAP_MS),
      inputs,
      lastEnd: Math.max(isInFuture(lastEnd, now) ? 0 : lastEnd, ...ended.map(endOf)),
    })
  })
}

/** The times at which the next run of each job would count as missed, in ms since 1970. */
function runDeadlines({jobs = [], nodes, nowMs}: AuditFacts): number[] {
  const histories = [...nodes.values()].flatMap(({history}) => history ?? [])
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
