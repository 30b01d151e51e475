import {UNKNOWN_CODES} from '../../../domain/audit/codes.js'
import {NOT_IN_JOB} from '../../../domain/audit/coverage.js'
import {storageNamed, type AuditFacts, type GuestFacts} from '../../../domain/audit/facts.js'
import {findingsOf, type Fault} from '../../../domain/audit/finding.js'
import {isIgnored, type IgnoreRule} from '../../../domain/audit/ignore.js'
import {auditFaults} from '../../../domain/audit/report.js'
import {defined} from '../../../domain/defined.js'
import {groupBy} from '../../../domain/group-by.js'
import type {Autopilot} from '../../core/autopilot.js'
import {ALL_SERVICES, reconcile} from '../catalog/findings.js'
import type {AuditedFault, StoredFinding, FindingDraft} from '../../core/state/catalog-records.js'
import {monitored} from '../../core/settings/monitored.js'
import {isReported, makesBackups, NO_JOB, serviceOfGuest} from './scope.js'
import {applyFindings} from '../findings.js'

/** Alerts are read on a phone. */
const MAX_CAUSES = 3

/**
 * Judges the facts by the audit's rules, saves one finding per failing job or other cause, and queues their alerts.
 * A finding stays open while its guests cannot be checked.
 * @returns `needsRecheck`: true if something could not be judged, or a service has a problem
 */
export function recordAudit(
  autopilot: Autopilot,
  collected: AuditFacts,
  ignore: readonly IgnoreRule[],
): {readonly needsRecheck: boolean} {
  const {catalog, timing} = autopilot
  const facts = {...collected, audited: collected.audited.map((subject) => withOwnStorage(autopilot, subject))}
  const all = auditFaults(facts).map((fault) => withoutGrace(autopilot, fault))
  const unchecked = uncheckedGuests(facts, all)
  const undecided = undecidedJobs(facts, all)
  const isCertain = ({guest, job}: Fault): boolean =>
    job === undefined ? !unchecked.has(guest?.vmid) : !undecided.has(job)
  const found = all.filter((fault) => isCertain(fault) && isReported(autopilot, fault, facts))

  const recorded = catalog.findings(ALL_SERVICES)
  const isHidden = (fault: Fault): boolean => {
    const {code, guest, job} = fault
    if (found.some((other) => other.guest?.vmid === guest?.vmid && causeOf(other) === causeOf(fault))) return false
    // Only a successful run shows whether the guest agent froze the file systems.
    if (code === 'not-frozen' && all.some((other) => other.job && other.guest?.vmid === guest?.vmid)) return true
    return facts.jobs === undefined || unchecked.has(guest?.vmid) || undecided.has(job)
  }
  const kept = recorded.flatMap((finding) => recordedFaults(finding, facts)).filter(isHidden)
  const faults = [...found, ...kept].filter((fault) => !isIgnored(ignore, fault))
  const drafts = [...groupBy(faults, causeOf)].map(([cause, group]) => draftOf(autopilot, cause, group, facts))

  const changes = reconcile(recorded, {service: ALL_SERVICES, codes: ['audit']}, drafts, timing.now())
  const worse = changes.current.filter((now) => recorded.some((before) => before.id === now.id && isWorse(now, before)))
  // The owner has a day to add a new guest to a job, or to delete it. After that, it gets another finding.
  const alerted = [...changes.opened, ...worse].filter(({audit}) => !audit?.faults[0]?.isNew)
  applyFindings(autopilot, {...changes, opened: alerted})
  const hasProblem = drafts.some(({audit}) =>
    audit?.faults.some(({service, severity}) => service && severity === 'problem'),
  )
  return {needsRecheck: hasProblem || unchecked.size > 0 || undecided.size > 0}
}

function withOwnStorage(autopilot: Autopilot, subject: GuestFacts): GuestFacts {
  const service = serviceOfGuest(autopilot, subject.guest)
  if (service === undefined || !makesBackups(autopilot, service)) return subject
  return {...subject, ...defined({ownStorage: service.storage ?? autopilot.settings.backup.storage})}
}

/**
 * The audit only warns about a guest without a job while it is new or has recent backups. For a service that depends on
 * a job, that would hide a deleted job until each guest sends its own "no recent backup".
 */
function withoutGrace(autopilot: Autopilot, fault: Fault): Fault {
  const service = fault.code === 'no-job' && fault.guest ? serviceOfGuest(autopilot, fault.guest) : undefined
  if (service === undefined || makesBackups(autopilot, service)) return fault
  return {...fault, severity: 'problem', reason: fault.isNew ? fault.reason : NOT_IN_JOB}
}

/** The VMIDs of the guests whose facts have a gap. */
function uncheckedGuests(facts: AuditFacts, faults: readonly Fault[]): Set<number | undefined> {
  const unknown = faults.filter(({code}) => UNKNOWN_CODES.has(code))
  // The rules notice only a gap that concerns the storage of a job.
  const unlisted = facts.audited.filter(({backups, guest, ownStorage}) => {
    const gaps = facts.unlisted.filter(({node, storage}) => node === guest.node || storageNamed(facts, storage)?.shared)
    return facts.storages.length === 0 || gaps.some(({storage}) => storage === ownStorage || backups.length === 0)
  })
  return new Set([...unknown, ...unlisted].flatMap(({guest}) => guest?.vmid ?? []))
}

/** The jobs whose last run is still in progress on some node. Waiting for it lets one alert name all guests. */
function undecidedJobs({nodes}: AuditFacts, faults: readonly Fault[]): Set<string | undefined> {
  const runs = [...nodes.values()].flatMap(({history}) => [...(history?.runs ?? [])])
  const stuck = new Set(faults.filter(({code}) => code === 'run-stuck').map(({job}) => job))
  return new Set(runs.flatMap(([job, [last]]) => (last?.state === 'running' && !stuck.has(job) ? job : [])))
}

function recordedFaults({audit}: StoredFinding, {guests}: AuditFacts): Fault[] {
  return (audit?.faults ?? []).flatMap(({code, paths, reason, severity, vmid, volume}) => {
    const guest = guests.find((candidate) => candidate.vmid === vmid)
    const isDeleted = vmid !== undefined && guest === undefined
    return isDeleted ? [] : {code, reason, severity, ...defined({guest, paths, volume, job: audit?.job})}
  })
}

/** A job stays one finding until it works again, even if it fails in another way. */
function causeOf({code, job, reason, severity}: Fault): string {
  return job === undefined ? `${code} ${severity} ${withoutNumbers(reason)}` : `job ${job}`
}

/** Sizes and dates change from night to night. */
function withoutNumbers(reason: string): string {
  return reason.replaceAll(/\b\d[\d.]*(?: ?[KMGT]?i?B)?/g, '#')
}

/** True if a finding needs another alert: it became a problem, or another guest has it. A job also needs a new reason. */
function isWorse({audit}: StoredFinding, before: StoredFinding): boolean {
  const known = before.audit?.faults.filter(({severity}) => severity === 'problem') ?? []
  const isKnown = ({reason, vmid}: AuditedFault): boolean =>
    known.some(
      (other) => other.vmid === vmid || (audit?.job && withoutNumbers(other.reason) === withoutNumbers(reason)),
    )
  return audit?.faults.some((fault) => fault.severity === 'problem' && !isKnown(fault)) === true
}

function draftOf(autopilot: Autopilot, subject: string, faults: readonly Fault[], facts: AuditFacts): FindingDraft {
  const findings = findingsOf(faults, facts.guests)
  const {advice, code, fix, severity} = findings[0]!
  const {job} = faults[0]!
  const causes = findings.slice(0, MAX_CAUSES).map(({message}) => message)
  if (findings.length > MAX_CAUSES) causes.push(`and ${findings.length - MAX_CAUSES} more`)
  const command = findings.length === 1 ? fix : undefined
  let step = command === undefined ? 'To see more: homelab proxmox backup audit' : `To fix it: ${command}`
  const audited = faults.map((fault) => auditedFault(autopilot, fault))
  if (advice !== undefined) step = `${advice} ${step}`
  // The audit would suggest a second backup job.
  if (code === 'same-node' && audited.every(({service}) => service !== undefined))
    step = 'To copy the backups to another machine: homelab autopilot add copy'
  const [first = [], ...others] = faults.map((fault) => outagesOf(fault, facts))
  const outages = first.filter((outage) => others.every((names) => names.includes(outage)))
  return {
    code: 'audit',
    subject,
    severity: severity === 'problem' ? 'problem' : 'warning',
    message: causes.join('; '),
    advice: step,
    audit: {code, faults: audited, outages, ...defined({job})},
  }
}

function auditedFault(autopilot: Autopilot, fault: Fault): AuditedFault {
  const {code, guest, isNew, job, paths, reason, severity, volume} = fault
  const service = guest && serviceOfGuest(autopilot, guest)
  const stopsJob = severity === 'problem' && (job !== undefined || NO_JOB.has(code))
  return {
    code,
    reason,
    severity,
    stopsBackups: stopsJob && service !== undefined && !makesBackups(autopilot, service),
    ...defined({isNew, paths, volume, vmid: guest?.vmid, service: service?.name}),
  }
}

/** The storage, node or cluster whose outage would explain a job's fault. The outbox knows whether there was one. */
function outagesOf({code, guest, job}: Fault, facts: AuditFacts): string[] {
  const storage = facts.jobs?.find(({id}) => id === job)?.storage
  const outages = code === 'run-missed' ? [monitored('api')] : []
  if (storage !== undefined && storageNamed(facts, storage)?.shared) outages.push(monitored('storage', storage))
  if (storage !== undefined && guest !== undefined)
    outages.push(monitored('node', guest.node), monitored('storage', `${guest.node}/${storage}`))
  return outages.map(({name}) => name)
}
