/** Pure rules that compare an audit with the recorded findings: which faults stay open, and which need an alert. */

import {UNKNOWN_CODES} from '../../../domain/audit/codes.js'
import {workingJobs} from '../../../domain/audit/coverage.js'
import {storageNamed, timeOf, type AuditFacts, type GuestFacts} from '../../../domain/audit/facts.js'
import type {Fault} from '../../../domain/audit/finding.js'
import {ignoreRuleText, ruleFor} from '../../../domain/audit/ignore.js'
import {compact} from '../../../domain/compact.js'
import {defined} from '../../../domain/defined.js'
import type {AuditedFault, StoredFinding} from '../../core/state/catalog-records.js'
import type {FindingChanges} from '../catalog/findings.js'
import {NO_JOB} from './scope.js'

/** The guests and jobs for which an audit can neither open nor resolve a finding. */
interface AuditGaps {
  /** Guests with incomplete facts. */
  readonly uncheckedVmids: ReadonlySet<number>
  /** IDs of the jobs that are still running on some node. Waiting for the end lets one alert name all guests. */
  readonly runningJobs: ReadonlySet<string>
  /** True if the storages or the tasks of a node could not be read. */
  readonly lacksRuns: boolean
}

interface Audit {
  readonly facts: AuditFacts
  /** All faults that the rules found. */
  readonly detected: readonly Fault[]
  /** The detected faults that are conclusive and reported. */
  readonly confirmed: readonly Fault[]
  readonly gaps: AuditGaps
}

export function findGaps(facts: AuditFacts, detected: readonly Fault[]): AuditGaps {
  const unknown = detected.filter(({code}) => UNKNOWN_CODES.has(code))
  const unlisted = facts.audited.filter((subject) => mayHaveUnlistedBackups(subject, facts))
  return {
    uncheckedVmids: new Set(compact([...unknown, ...unlisted].map(({guest}) => guest?.vmid))),
    runningJobs: runningJobs(facts, detected),
    lacksRuns: facts.storages.length === 0 || [...facts.nodes.values()].some(({history}) => history === undefined),
  }
}

/** The audit's rules notice a storage that could not be listed only if a job uses it. */
function mayHaveUnlistedBackups({backups, guest, service}: GuestFacts, facts: AuditFacts): boolean {
  if (facts.storages.length === 0) return true

  const unlisted = facts.unlisted.filter(
    ({node, storage}) => node === guest.node || storageNamed(facts, storage)?.shared,
  )
  return unlisted.some(({storage}) => storage === service?.storage || backups.length === 0)
}

/** A stuck run does not count, because it may never end. */
function runningJobs({nodes}: AuditFacts, detected: readonly Fault[]): Set<string> {
  const running = new Set<string>()
  for (const {history} of nodes.values()) {
    for (const [job, [lastRun]] of history?.runs ?? []) {
      const isStuck = detected.some((fault) => fault.code === 'run-stuck' && fault.job === job)
      if (lastRun?.state === 'running' && !isStuck) running.add(job)
    }
  }

  return running
}

/** A fault of a job needs a finished run. Any other fault needs complete facts about its guest. */
export function isConclusive({code, guest, job}: Fault, gaps: AuditGaps): boolean {
  // The list of jobs and the last runs decide these.
  if (NO_JOB.has(code) && !gaps.lacksRuns) return true
  if (job !== undefined) return !gaps.runningJobs.has(job)
  return guest === undefined || !gaps.uncheckedVmids.has(guest.vmid)
}

/** The recorded faults that stay open because the audit could not check them again. */
export function carriedOverFaults(recorded: readonly StoredFinding[], audit: Audit): Fault[] {
  const isConfirmed = (fault: Fault): boolean =>
    audit.confirmed.some((other) => isSameGuest(other, fault) && isSameCause(other, fault))
  return recorded
    .flatMap((finding) => faultsOf(finding, audit.facts))
    .filter((fault) => !isConfirmed(fault) && isUnchecked(fault, audit))
}

/** The faults of a recorded finding, without those of deleted guests. */
function faultsOf({audit}: StoredFinding, {guests}: AuditFacts): Fault[] {
  const faults: Fault[] = []
  for (const {code, isOmission, paths, reason, vmid, volume, ...recorded} of audit?.faults ?? []) {
    // As the rules found it, because the ignore rules are applied again.
    const severity = isOmission ? 'warning' : recorded.severity
    const guest = guests.find((candidate) => candidate.vmid === vmid)
    const isDeleted = vmid !== undefined && guest === undefined
    if (!isDeleted) faults.push({code, reason, severity, ...defined({guest, paths, volume, job: audit?.job})})
  }

  return faults
}

function isUnchecked(fault: Fault, {detected, facts, gaps}: Audit): boolean {
  if (facts.jobs === undefined) return true

  const hasGap = fault.guest !== undefined && gaps.uncheckedVmids.has(fault.guest.vmid)
  const isSettled = isSettledByRun(fault, facts) || (NO_JOB.has(fault.code) && !gaps.lacksRuns)
  if (hasGap && !isSettled) return true
  if (fault.job !== undefined && gaps.runningJobs.has(fault.job)) return true
  // Only a successful run shows whether the guest agent froze the file systems.
  return fault.code === 'not-frozen' && detected.some((other) => other.job !== undefined && isSameGuest(other, fault))
}

/** The log of a good run ends a fault of the job, even if its storage sleeps at every audit. */
function isSettledByRun({code, guest, job = ''}: Fault, {nodes}: AuditFacts): boolean {
  if (guest === undefined || code === 'backup-missing') return false

  const [run] = nodes.get(guest.node)?.history?.runs.get(job) ?? []
  return run?.log?.guests.get(guest.vmid)?.state === 'done'
}

/**
 * True if the audit has evidence against the cause of a finding that has ended. A finding also ends when it is reworded
 * or ignored, or when its guests or its job are removed.
 * @param detected all faults that the rules found, also the ignored and unreported ones
 */
export function isDisproved(finding: StoredFinding, facts: AuditFacts, detected: readonly Fault[]): boolean {
  const isFixed = (fault: Fault): boolean => {
    const related = detected.filter((other) => isSameGuest(other, fault) && other.job === fault.job)
    if (related.some(({code}) => fault.job !== undefined || code === fault.code)) return false
    if (fault.code === 'disk-excluded' && related.some(({code}) => code === 'disk-not-in-backup')) return false
    if (fault.guest === undefined) return true

    const subject = facts.audited.find(({guest}) => guest.vmid === fault.guest?.vmid)
    if (subject === undefined) return false
    // An unusable storage is a fault of the settings, so its repair shows without a run.
    if (fault.job !== undefined && fault.code !== 'job-storage-unusable') {
      return hasWorkedSince(fault.job, finding.openedAt, subject, facts)
    }

    return subject.service?.isScheduled === true || workingJobs(subject.guest, facts).length > 0
  }

  const faults = faultsOf(finding, facts)
  return faults.length > 0 && faults.every((fault) => isFixed(fault))
}

/** True if a job still includes a guest, and the guest was backed up to its storage after `sinceMs`. */
function hasWorkedSince(id: string, sinceMs: number, {backups, guest}: GuestFacts, facts: AuditFacts): boolean {
  const job = workingJobs(guest, facts).find((candidate) => candidate.id === id)
  if (job === undefined) return false
  if (backups.some((backup) => backup.storage === job.storage && timeOf(backup) >= sinceMs)) return true

  // A sleeping backup server lists nothing.
  const runs = facts.nodes.get(guest.node)?.history?.runs.get(id) ?? []
  return runs.some(
    ({endedAt = '', log}) => Date.parse(endedAt) >= sinceMs && log?.guests.get(guest.vmid)?.state === 'done',
  )
}

/** The findings that are new or have become worse. */
export function findingsToAlert(
  {current, opened}: FindingChanges,
  recorded: readonly StoredFinding[],
): StoredFinding[] {
  const worse = current.filter((finding) => {
    const previous = recorded.find(({id}) => id === finding.id)
    return previous !== undefined && (isSilent(previous) || isWorse(finding, previous))
  })
  return [...opened, ...worse].filter((finding) => !isSilent(finding))
}

function isSilent({audit}: StoredFinding): boolean {
  return audit?.faults.every((fault) => fault.isSilent) ?? false
}

/** True if a finding became a problem, or another guest has it. For a job, that guest must also fail for a new reason. */
function isWorse(finding: StoredFinding, previous: StoredFinding): boolean {
  const known = problemsOf(previous)
  const knownVmids = new Set(known.map(({vmid}) => vmid))
  const knownReasons = new Set(known.map(({reason}) => withoutNumbers(reason)))
  const added = problemsOf(finding).filter(({vmid}) => !knownVmids.has(vmid))
  if (finding.audit?.job === undefined) return added.length > 0
  return added.some(({reason}) => !knownReasons.has(withoutNumbers(reason)))
}

function problemsOf({audit}: StoredFinding): AuditedFault[] {
  return (audit?.faults ?? []).filter(({severity}) => severity === 'problem')
}

/**
 * The key that groups faults into a finding, and identifies it in the next audit. A job stays one finding until it
 * works again, even if it fails in another way.
 */
export function causeOf(fault: Fault): string {
  const {code, guest, isOmission, job, reason, severity} = fault
  // The owner decides about each part by itself.
  if (isOmission) return ignoreRuleText(ruleFor(fault, String(guest?.vmid)))
  return job === undefined ? `${code} ${severity} ${withoutNumbers(reason)}` : `job ${job}`
}

/** A recorded fault is not weighed yet. */
function isSameCause(confirmed: Fault, recorded: Fault): boolean {
  return causeOf(confirmed) === causeOf(confirmed.isOmission ? {...recorded, isOmission: true} : recorded)
}

/** Sizes and dates change from night to night. */
function withoutNumbers(reason: string): string {
  return reason.replaceAll(/\b\d[\d.]*(?: ?[KMGT]?i?B)?/g, '#')
}

function isSameGuest(a: Fault, b: Fault): boolean {
  return a.guest?.vmid === b.guest?.vmid
}
