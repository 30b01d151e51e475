import {UNKNOWN_CODES} from '../../../domain/audit/codes.js'
import {storageNamed, type AuditFacts, type GuestFacts} from '../../../domain/audit/facts.js'
import type {Fault} from '../../../domain/audit/finding.js'
import {isIgnored, type IgnoreRule} from '../../../domain/audit/ignore.js'
import {withOmissionAsProblem} from '../../../domain/audit/omissions.js'
import {auditFaults, lastSavedMs, withoutConsequences} from '../../../domain/audit/report.js'
import {parseBackupVolume} from '../../../domain/backup/backup.js'
import {defined} from '../../../domain/defined.js'
import {scheduledJobs} from '../../../domain/job/last-run.js'
import type {Autopilot} from '../../core/autopilot.js'
import {primaryTarget} from '../../core/settings/target.js'
import type {AuditedFault, FindingDraft, StoredFinding} from '../../core/state/catalog-records.js'
import {AUDITED_GUESTS, makesBackups} from '../catalog/audited.js'
import {ALL_SERVICES, reconcile} from '../catalog/findings.js'
import {applyFindings, reportFindings} from '../findings.js'
import {jobSettingFindings} from '../job-settings.js'
import {newestComponents} from '../unsaved-parts.js'
import {carriedOverFaults, findGaps, findingsToAlert, isConclusive, isDisproved} from './compare.js'
import {draftFindings} from './drafts.js'
import {hiddenPoolFindings} from './hidden-pools.js'
import {applies, NO_JOB, serviceOfGuest} from './scope.js'
import {storageSettingFindings} from './storage-settings.js'
import {reviewTakeovers} from './takeovers.js'
import {waiversOf} from './waivers.js'

/**
 * Applies the audit's rules to the facts, saves one finding per failing job or other cause, and queues their alerts.
 * A finding stays open while its guests cannot be checked.
 * @returns whether something could not be checked, and whether the backups of a service have a problem
 */
export function recordAudit(
  autopilot: Autopilot,
  collected: AuditFacts,
  auditIgnore: readonly IgnoreRule[],
): {readonly hasGaps: boolean; readonly hasProblem: boolean} {
  const recorded = autopilot.catalog.findings(ALL_SERVICES)
  const facts = {...collected, audited: collected.audited.map((subject) => withService(autopilot, subject, recorded))}
  const detected = auditFaults(facts, {tests: autopilot.testRecord?.list() ?? []}).map((fault) =>
    withRemovedFallback(autopilot, fault, facts),
  )
  const gaps = findGaps(facts, detected)
  const ignore = [
    ...auditIgnore,
    ...waiversOf(autopilot.settings, facts, (other) => newestComponents(autopilot, other)),
  ]
  const counts = (fault: Fault) => !isIgnored(ignore, fault) || leavesServiceUnsaved(autopilot, fault)
  // Nobody has promised backups of a guest that no service backs up, so what its job leaves out stays a warning.
  const weighed = (fault: Fault) =>
    fault.guest && serviceOfGuest(autopilot, fault.guest) ? withOmissionAsProblem(fault, facts) : fault
  const open = withoutConsequences(detected.filter(counts))
    .filter((fault) => applies(autopilot, fault, facts))
    .map(weighed)
  // The status reads a failed test from the test record, and the test sends the alert.
  const known = open.filter(({code}) => !UNKNOWN_CODES.has(code) && code !== 'test-failed')
  const confirmed = known.filter((fault) => isConclusive(fault, gaps))

  const carriedOver = carriedOverFaults(recorded, {facts, detected, confirmed, gaps})
  const faults = [...confirmed, ...carriedOver.filter(counts).map(weighed)]
  const drafts = draftFindings(autopilot, faults, facts)

  const changes = reconcile(recorded, {service: ALL_SERVICES, codes: ['audit']}, drafts, autopilot.timing.now())
  const opened = findingsToAlert(changes, recorded)
  applyFindings(autopilot, {...changes, opened}, (finding) => isDisproved(finding, facts, detected))
  saveGuests(autopilot, facts, {
    unknown: open.filter(({code}) => UNKNOWN_CODES.has(code)),
    unconfirmed: known.filter((fault) => fault.severity === 'problem' && !isConclusive(fault, gaps)),
    ignoredTests: detected.filter((fault) => fault.code === 'test-failed' && !counts(fault)),
  })
  reviewStorageSettings(autopilot, facts)
  reportFindings(autopilot, {service: ALL_SERVICES, codes: ['job-setting']}, jobSettingFindings(autopilot))
  reviewTakeovers(autopilot, facts)
  const hiddenPools = hiddenPoolFindings(autopilot, facts)
  reportFindings(autopilot, {service: ALL_SERVICES, codes: ['pool-hidden']}, hiddenPools)

  const hasGaps = gaps.uncheckedVmids.size > 0 || gaps.runningJobs.size > 0 || hiddenPools.length > 0
  return {hasGaps, hasProblem: drafts.some(isProblemOfService)}
}

function isRemoved(facts: AuditFacts, storage: string): boolean {
  return facts.seesAllStorages && facts.storages.length > 0 && storageNamed(facts, storage) === undefined
}

function reviewStorageSettings(autopilot: Autopilot, facts: AuditFacts): void {
  if (facts.jobs === undefined || facts.storages.length === 0) return

  const drafts = storageSettingFindings(autopilot, {
    guests: facts.guests,
    jobs: scheduledJobs(facts.jobs, facts.nowMs),
    isRemoved: (storage) => isRemoved(facts, storage),
  })
  reportFindings(autopilot, {service: ALL_SERVICES, codes: ['storage-setting']}, drafts)
}

/** A service that needs a removed fallback storage has a problem at once, even if it is new or has a recent backup. */
function withRemovedFallback(autopilot: Autopilot, fault: Fault, facts: AuditFacts): Fault {
  const {fallbackStorage} = autopilot.settings.backup
  if (fault.code !== 'no-job' || fallbackStorage === undefined || !isRemoved(facts, fallbackStorage)) return fault
  if (fault.guest === undefined || serviceOfGuest(autopilot, fault.guest) === undefined) return fault

  const {isNew: _isNew, ...lasting} = fault
  const reason = `not in any backup job, and the fallback storage ${fallbackStorage} does not exist`
  return {...lasting, severity: 'problem', reason}
}

/** Tells the rules what the config file asks for a guest. */
function withService(autopilot: Autopilot, subject: GuestFacts, recorded: readonly StoredFinding[]): GuestFacts {
  const {catalog, settings} = autopilot
  const service = serviceOfGuest(autopilot, subject.guest)
  if (service === undefined) return subject

  const droppedDisks = recorded
    .flatMap(({audit}) => audit?.faults ?? [])
    .filter((fault) => fault.service === service.name && fault.code === 'disk-excluded' && isAboutBackups(fault))
    .flatMap(({paths = []}) => paths)
  if (!makesBackups(autopilot, service)) {
    const maxAgeMs = service.maxAgeMs ?? settings.backup.maxAgeMs
    return {...subject, service: defined({isScheduled: false, droppedDisks, maxAgeMs})}
  }

  const [newest] = catalog.replicas(primaryTarget(settings, service))
  const storage =
    parseBackupVolume(newest?.receipt.id ?? '')?.storage ??
    service.storage ??
    settings.backup.storage ??
    settings.backup.fallbackStorage
  return {...subject, service: defined({isScheduled: true, droppedDisks, storage})}
}

/** The config file asks for the backups of a service, so `audit.ignore` cannot declare it intended that it has none. */
function leavesServiceUnsaved(autopilot: Autopilot, {code, guest, severity}: Fault): boolean {
  const isService = guest !== undefined && serviceOfGuest(autopilot, guest) !== undefined
  return isService && severity === 'problem' && NO_JOB.has(code)
}

/** Saves what the status needs besides the findings. */
function saveGuests(
  autopilot: Autopilot,
  facts: AuditFacts,
  faults: Readonly<Record<'ignoredTests' | 'unconfirmed' | 'unknown', readonly Fault[]>>,
): void {
  const {settings, state} = autopilot
  const subjects = new Map(facts.audited.map((subject) => [serviceOfGuest(autopilot, subject.guest), subject]))
  for (const service of settings.services) {
    const subject = subjects.get(service)
    if (subject === undefined) {
      AUDITED_GUESTS.delete(state, service.name)
      continue
    }

    const isOfGuest = ({guest}: Fault) => guest === subject.guest
    const audited = defined({
      savedAt: lastSavedMs(subject, facts) || undefined,
      doubt: faults.unknown.find(isOfGuest)?.reason,
      problem: faults.unconfirmed.find(isOfGuest)?.reason,
      ignoredTest: faults.ignoredTests.find(isOfGuest)?.volume,
    })
    AUDITED_GUESTS.set(state, service.name, audited)
  }
}

function isProblemOfService({audit}: FindingDraft): boolean {
  return (audit?.faults ?? []).some((fault) => fault.service !== undefined && isAboutBackups(fault))
}

/** A part that was never backed up needs the owner, and is no reason to wake the backup disks for another audit. */
function isAboutBackups({isOmission, severity}: AuditedFault): boolean {
  return severity === 'problem' && isOmission === undefined
}
