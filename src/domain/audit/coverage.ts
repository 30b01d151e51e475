/** Question 1: will the guest be backed up? `not-backed-up` cannot answer it, because it counts disabled jobs. */

import {POOL_AUDIT} from '../access/pool-visibility.js'
import {isByAutopilot} from '../backup/autopilot-mark.js'
import {compact} from '../compact.js'
import type {Guest} from '../guest.js'
import {guestsOfJob, isUndecided, mayInclude, type BackupJob} from '../job/job.js'
import {nextDue, runsMoreOften} from '../job/last-run.js'
import {homelab} from '../text/advice.js'
import {DAY_MS} from '../time/duration.js'
import {storageNamed, timeOf, type AuditedJob, type AuditFacts, type ClusterFacts, type GuestFacts} from './facts.js'
import {problem, warning, type Fault} from './finding.js'
import {lifetimeOf} from './lifetime.js'
import {safeStorage, scheduleBackups} from './remedies.js'
import {isAsleep, savedBeforeSleep} from './sleeping.js'

/** Without a job, a backup of this age shows that something else makes backups. A weekly script stays within it. */
export const RECENT_MS = 8 * DAY_MS

/** The enabled jobs that include the guest on its current node, whether or not they can succeed. */
export function enabledJobs<Job extends BackupJob>(guest: Guest, {jobs = []}: {readonly jobs?: readonly Job[]}): Job[] {
  return jobs.filter((job) => job.enabled && guestsOfJob(job, [guest]).length > 0)
}

/** The jobs that will really back up the guest. */
export function workingJobs(guest: Guest, facts: AuditFacts): AuditedJob[] {
  return enabledJobs(guest, facts).filter(
    (job) => isEverDue(job, facts) && storageFault(job, guest, facts) === undefined,
  )
}

/** Why a guest needs no backup, or undefined if it needs one. */
export function exemptionOf(
  guest: Guest,
  facts: {readonly jobs?: readonly BackupJob[]},
): 'excluded' | 'template' | undefined {
  if (enabledJobs(guest, facts).length > 0) return undefined
  if (guest.template) return 'template'

  const {jobs = []} = facts
  // People also exclude a guest from the main job because it has a job of its own.
  const hasOwnJob = jobs.some((job) => !job.all && mayInclude({...job, node: guest.node}, guest))
  return !hasOwnJob && jobs.some(({enabled, exclude}) => enabled && exclude.includes(guest.vmid))
    ? 'excluded'
    : undefined
}

export function coverageFaults(subject: GuestFacts, facts: AuditFacts): Fault[] {
  const {guest, service} = subject
  const enabled = enabledJobs(guest, facts)
  const scheduled = enabled.filter((job) => isEverDue(job, facts))
  const faults = compact(scheduled.map((job) => storageFault(job, guest, facts) ?? wakeUpFault(job, facts)))
  if (service?.isScheduled) return faults

  const undecided = facts.jobs?.find((job) => (job.enabled || scheduled.length === 0) && isUndecided(job, guest))
  if (undecided !== undefined) return [...faults, hiddenPoolFault(undecided)]
  if (scheduled.length > 0) return [...faults, ...disabledJobFaults(guest, scheduled, facts)]
  if (facts.jobs === undefined) return [warning('not-checked', 'the backup jobs cannot be read')]

  const recent = subject.backups.filter((backup) => facts.nowMs - timeOf(backup) <= RECENT_MS)
  if (service === undefined && recent.some(({notes}) => isByAutopilot(notes))) return []

  const idleJob = enabled[0] ?? idleJobOf(guest, facts.jobs)
  if (idleJob !== undefined) return [idleJobFault(idleJob, guest, facts)]

  const remedy = scheduleBackups(guest, facts)
  if (recent.length > 0 || facts.nowMs - savedBeforeSleep(subject, facts) <= RECENT_MS) {
    return [warning('no-job', 'backed up recently, but not in any backup job', remedy)]
  }

  if (isNewGuest(subject, facts)) {
    return [{...warning('no-job', 'new, and not in any backup job yet', remedy), isNew: true}]
  }

  return [problem('no-job', 'not in any backup job', remedy)]
}

function hiddenPoolFault({id, pool}: BackupJob): Fault {
  return warning('not-checked', `may be in job ${id}, but this login lacks ${POOL_AUDIT} on /pool/${pool}`)
}

/** A monthly job keeps a guest covered, and would hide that its nightly job was disabled. */
function disabledJobFaults(guest: Guest, scheduled: readonly AuditedJob[], facts: AuditFacts): Fault[] {
  const {jobs = []} = facts
  return jobs
    .filter((job) => !job.enabled && guestsOfJob(job, [guest]).length > 0)
    .filter((job) => isEverDue(job, facts) && runsMoreOften(job, scheduled))
    .map((job) =>
      warning('job-disabled', `job ${job.id} is disabled, and the enabled jobs run less often`, {
        advice: 'Enable the job, or delete it if it is no longer needed.',
        fix: () => homelab`proxmox job set ${job.id} --enable`,
      }),
    )
}

/** True for a guest's first day, in which it needs no backup yet. */
export function isNewGuest({config, guest}: GuestFacts, facts: AuditFacts): boolean {
  return facts.nowMs - lifetimeOf(guest, config, facts).arrivedMs < DAY_MS
}

/** An exclusion stays in its job when the guest is deleted without `purge`, and then applies to the next guest. */
export function exclusionFaults({config, guest}: GuestFacts, facts: AuditFacts): Fault[] {
  if (lifetimeOf(guest, config, facts).deletedMs === 0) return []

  const reason = 'excluded from backups by a VMID that a deleted guest had before'
  return [warning('exclusion-inherited', reason, {advice: 'Check that the exclusion is meant for this guest.'})]
}

/** Faults of jobs that concern no existing guest. */
export function jobFaults({guests, jobs = [], seesAllGuests}: ClusterFacts): Fault[] {
  if (!seesAllGuests) return []
  return compact(
    jobs.filter(({enabled, isPoolHidden}) => enabled && !isPoolHidden).map((job) => selectionFault(job, guests)),
  )
}

function selectionFault(job: BackupJob, guests: readonly Guest[]): Fault | undefined {
  if (!guests.some((guest) => selects(job, guest))) {
    const cause = job.pool === undefined ? '' : `, because pool ${job.pool} is empty or was deleted`
    const remedy = {
      advice: 'Add guests to the job, or disable it.',
      fix: () => homelab`proxmox job set ${job.id} --disable`,
    }
    return warning('job-empty', `job ${job.id} backs up nothing${cause}`, remedy)
  }

  const deleted = job.vmids?.filter((vmid) => !guests.some((guest) => guest.vmid === vmid)) ?? []
  if (deleted.length === 0) return undefined

  const reason = `every run of job ${job.id} reports an error, because no guest has VMID ${deleted.join(' or ')}`
  return warning('job-lists-deleted-guest', reason, {
    fix: () => homelab`proxmox job set ${job.id} --remove ${deleted.join(',')}`,
  })
}

/** True if the job would include the guest on any node. */
function selects(job: BackupJob, guest: Guest): boolean {
  return guestsOfJob({...job, node: guest.node}, [guest]).length > 0
}

function isEverDue(job: AuditedJob, {nowMs}: ClusterFacts): boolean {
  return job.nextRunAt !== undefined || nextDue(job, nowMs, 'UTC') !== undefined
}

/** The job that was most likely meant to back up a guest that no job covers. */
function idleJobOf(guest: Guest, jobs: readonly AuditedJob[]): AuditedJob | undefined {
  const disabled = jobs.find((job) => guestsOfJob(job, [guest]).length > 0)
  return disabled ?? jobs.find((job) => job.enabled && selects(job, guest))
}

function idleJobFault(job: AuditedJob, guest: Guest, facts: AuditFacts): Fault {
  if (!job.enabled) {
    return problem('job-disabled', `job ${job.id} is disabled`, {
      fix: () => homelab`proxmox job set ${job.id} --enable`,
    })
  }

  if (!isEverDue(job, facts)) {
    const reason = `the schedule "${job.schedule ?? ''}" of job ${job.id} has no future run`
    return problem('job-never-due', reason, {fix: () => homelab`proxmox job set ${job.id} --schedule 02:00`})
  }

  const storage = storageNamed(facts, job.storage)
  const worksEverywhere = storage?.enabled === true && storage.nodes === undefined
  const remedy = worksEverywhere
    ? {fix: () => homelab`proxmox job set ${job.id} --unset node`}
    : scheduleBackups(guest, facts)
  return problem('job-on-other-node', `job ${job.id} runs only on ${job.node}, not on ${guest.node}`, remedy)
}

/** Without a hook script, only the next run shows whether something enables the storage in time. */
function wakeUpFault(job: AuditedJob, facts: AuditFacts): Fault | undefined {
  if (job.hasHook === true || !isAsleep(job, facts)) return undefined
  return warning('job-storage-unusable', `storage ${job.storage} was disabled after the last run of job ${job.id}`, {
    advice: 'The next run will fail, unless another program enables the storage for it.',
    fix: () => homelab`proxmox storage enable ${job.storage}`,
  })
}

function storageFault(job: AuditedJob, guest: Guest, facts: AuditFacts): Fault | undefined {
  const unusable = (cause: string, fix: Fault['fix']): Fault => ({
    ...problem('job-storage-unusable', `job ${job.id} writes to storage ${job.storage}, which ${cause}`, {fix}),
    job: job.id,
  })
  const storage = storageNamed(facts, job.storage)
  if (storage === undefined) {
    if (!facts.seesAllStorages) return warning('not-checked', `storage ${job.storage} is not visible to this login`)

    const other = safeStorage(guestsOfJob(job, facts.guests), facts)
    return unusable(
      'does not exist',
      other === undefined ? undefined : () => homelab`proxmox job set ${job.id} --storage ${other}`,
    )
  }

  const {content, enabled, nodes, shared} = storage
  if (!enabled && !isAsleep(job, facts)) {
    return unusable('is disabled', () => homelab`proxmox storage enable ${job.storage}`)
  }

  if (!content.includes('backup')) {
    return unusable('does not accept backups', () => homelab`proxmox storage set ${job.storage} --add-content backup`)
  }

  if (nodes === undefined || nodes.includes(guest.node)) return undefined

  const missing = [...new Set(guestsOfJob(job, facts.guests).map(({node}) => node))].filter(
    (node) => !nodes.includes(node),
  )
  return unusable(
    `is not enabled on ${missing.join(', ')}`,
    shared ? () => homelab`proxmox storage set ${job.storage} --add-nodes ${missing.join(',')}` : undefined,
  )
}
