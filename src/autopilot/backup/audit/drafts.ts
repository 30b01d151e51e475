import {storageNamed, type AuditFacts} from '../../../domain/audit/facts.js'
import {findingsOf, type AuditFinding, type Fault} from '../../../domain/audit/finding.js'
import {compact} from '../../../domain/compact.js'
import {defined} from '../../../domain/defined.js'
import {homelab, prose, type Prose} from '../../../domain/text/advice.js'
import {wasGuestLocked} from '../../../repositories/failure.js'
import type {Autopilot} from '../../core/autopilot.js'
import {monitored} from '../../core/settings/monitored.js'
import type {AuditedFault, FindingDraft} from '../../core/state/catalog-records.js'
import {lockSubject} from '../../problems/subject.js'
import {makesBackups} from '../catalog/audited.js'
import {causeOf} from './compare.js'
import {isSilent, NO_JOB, serviceOfGuest} from './scope.js'

/** Alerts are read on a phone. */
const MAX_MESSAGES = 3

/** Builds one finding for each cause, with its message and next step. Saves nothing. */
export function draftFindings(autopilot: Autopilot, faults: readonly Fault[], facts: AuditFacts): FindingDraft[] {
  return [...Map.groupBy(faults, causeOf)].map(([cause, group]) => {
    // A job can fail for several reasons at once. The worst comes first.
    const findings = findingsOf(group, facts.guests)
    const {code, severity} = findings[0]!
    const audited = group.map((fault) => auditedFault(autopilot, fault))
    return {
      code: 'audit',
      subject: cause,
      severity: severity === 'problem' ? 'problem' : 'warning',
      message: messageOf(findings),
      advice: nextStep(findings, audited, group[0]!.job),
      audit: {code, faults: audited, outages: commonOutages(group, facts), ...defined({job: group[0]!.job})},
    }
  })
}

function messageOf(findings: readonly AuditFinding[]): string {
  const messages = findings.slice(0, MAX_MESSAGES).map(({message}) => message)
  if (findings.length > MAX_MESSAGES) messages.push(`and ${findings.length - MAX_MESSAGES} more`)
  return messages.join('; ')
}

function nextStep(findings: readonly AuditFinding[], faults: readonly AuditedFault[], job: string | undefined): Prose {
  const {advice, code, fix} = findings[0]!
  // The audit would suggest a second backup job.
  if (code === 'same-node' && faults.every(({service}) => service !== undefined)) {
    return prose`To copy the backups to another machine: ${homelab`autopilot add copy`}`
  }

  // The audit cannot suggest this command, because it does not know the names of services.
  if (code === 'first-backup-pending' && job === undefined) {
    const services = compact(faults.map(({service}) => service))
    return prose`To make it now: ${homelab`autopilot backup run ${services}`}`
  }

  // The advice for a folder has its own command.
  if (code === 'host-data' && advice !== undefined) return advice

  const hasSingleFix = findings.length === 1 && fix !== undefined
  const command = hasSingleFix ? prose`To fix it: ${fix}` : prose`To see more: ${homelab`proxmox backup audit`}`
  return advice === undefined ? command : prose`${advice} ${command}`
}

function auditedFault(autopilot: Autopilot, fault: Fault): AuditedFault {
  const {code, guest, isOmission, job, paths, reason, severity, volume} = fault
  const service = guest && serviceOfGuest(autopilot, guest)
  const stopsJob = severity === 'problem' && (job !== undefined || NO_JOB.has(code))
  return {
    code,
    reason,
    severity,
    stopsBackups: stopsJob && service !== undefined && !makesBackups(autopilot, service),
    isSilent: isSilent(autopilot, fault),
    ...defined({isOmission, paths, volume, vmid: guest?.vmid, service: service?.name}),
  }
}

/** The outages that would explain all of these faults. The ledger knows whether there was one. */
function commonOutages(faults: readonly Fault[], facts: AuditFacts): string[] {
  const [first = [], ...others] = faults.map((fault) => possibleOutages(fault, facts))
  const common = first.filter((outage) => others.every((outages) => outages.includes(outage)))
  const locks = compact(faults.map((fault) => lockBehind(fault)))
  return locks.length === faults.length ? [...common, ...locks] : common
}

/** A backup that crashes leaves a lock too, but did not fail because of it. */
function lockBehind({code, guest, reason}: Fault): string | undefined {
  return code === 'backup-failed' && guest !== undefined && wasGuestLocked(reason)
    ? lockSubject(guest.vmid).name
    : undefined
}

/** The storage, node or cluster whose outage would explain a job's fault. */
function possibleOutages({code, guest, job}: Fault, facts: AuditFacts): string[] {
  const storage = facts.jobs?.find(({id}) => id === job)?.storage
  const outages = code === 'run-missed' ? [monitored('api')] : []
  if (storage !== undefined && storageNamed(facts, storage)?.shared) outages.push(monitored('storage', storage))
  if (storage !== undefined && guest !== undefined) {
    outages.push(monitored('node', guest.node), monitored('storage', `${guest.node}/${storage}`))
  }

  return outages.map(({name}) => name)
}
