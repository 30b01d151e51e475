import type {AuditCode} from '../../domain/audit/codes.js'
import {compact} from '../../domain/compact.js'
import {homelab, joinProse, type Prose} from '../../domain/text/advice.js'
import {DAY_MS} from '../../domain/time/duration.js'
import {alertAdvice, nextStep} from '../core/alert.js'
import type {Autopilot} from '../core/autopilot.js'
import {causeOfStep} from '../core/runs/outages.js'
import {monitored} from '../core/settings/monitored.js'
import {DATA_LOSS_TITLES, highestSeverity, type ProblemEvent, type Severity} from '../core/settings/notification.js'
import type {StoredFinding, FindingCode} from '../core/state/catalog-records.js'
import {withCauses} from '../problems/causes.js'
import {audibleOccurrences, type Report} from '../problems/problem.js'
import {findingSubject, lockSubject, type Subject} from '../problems/subject.js'
import {canAcknowledge, isOmission, namesGuests} from './catalog/findings.js'

/** The most notices that one alert lists, because alerts are read on a phone. */
const MAX_LISTED = 10

const UNSAVED_TITLE = 'some data is in no backup'
/** How long an alert about unsaved parts also stands for those that are found after it. */
const UNSAVED_ALERT_MS = DAY_MS

/** The alert title for each kind of backup problem. A title must make sense on its own, on a lock screen. */
const TITLES: Readonly<Record<FindingCode, (noun: 'backup' | 'copy') => string>> = {
  'access-missing': () => 'the autopilot must be deployed again',
  audit: () => 'backups are at risk',
  'backup-bypassed': () => 'recovered from an older backup',
  'backup-too-old': (noun) => `no recent ${noun}`,
  'bundle-missing': () => 'no recovery bundle',
  'component-empty': () => 'backup may be incomplete',
  'component-excluded': () => 'backup is incomplete',
  'component-missing': () => 'data no longer backed up',
  'component-problem': () => 'backup is incomplete',
  'data-uncovered': () => 'Docker data is not backed up',
  'dump-not-loadable': () => 'database dump does not load',
  'exclude-pattern': () => 'check the exclude patterns in the config file',
  'export-failed': () => 'cluster configuration is not exported',
  'files-corrupted': () => DATA_LOSS_TITLES['files-corrupted'],
  'files-lost': () => DATA_LOSS_TITLES['files-lost'],
  'guest-disk-full': () => 'disk almost full',
  'guest-replaced': () => 'guest was replaced',
  'history-deleted': (noun) => `${plural(noun)} were deleted`,
  'hold-expired': () => 'a held backup was released',
  'installation-cloned': () => 'another machine writes to your backups',
  'job-setting': () => 'a Proxmox job overrides the settings of a guest',
  'low-space': () => 'not enough space',
  'not-immutable': () => 'copies are not protected from deletion',
  'not-restorable': () => 'guests cannot be restored with the current credentials',
  'owners-not-restorable': () => 'files cannot be restored with their owners',
  'part-unsaved': () => UNSAVED_TITLE,
  'pool-hidden': () => 'the autopilot cannot see the members of a pool',
  'prune-failed': (noun) => `old ${plural(noun)} not deleted`,
  'replica-damaged': (noun) => `damaged ${noun}`,
  'rows-lost': () => DATA_LOSS_TITLES['rows-lost'],
  'shared-disk': () => 'copies are not on a separate disk',
  'size-dropped': () => 'backup is much smaller than before',
  'slow-read-back': (noun) => `${plural(noun)} stay unverified`,
  'source-warning': () => 'backup finished with a warning',
  'storage-setting': () => 'check the backup storage in the config file',
  'taken-over': () => 'now backed up by the autopilot',
  'test-unconfirmed': () => 'restored application is unconfirmed',
}

const AUDIT_TITLES: Partial<Record<AuditCode, string>> = {
  'backup-damaged': 'damaged backup',
  'backup-failed': 'backup failed',
  'backup-missing': 'backup is missing',
  'backup-too-old': 'no recent backup',
  'job-disabled': 'backup job is disabled',
  'job-storage-unusable': 'cannot use its storage',
  'no-job': 'guests are not backed up',
  'run-failed': 'ended with an error',
  'run-missed': 'did not run',
  'run-stuck': 'is stuck',
  'same-node': 'backups would be lost with the node',
}

/** Builds the reports of new findings. The notices of one backup share one alert, which is keyed by the first of them. */
export function findingReports(autopilot: Autopilot, findings: readonly StoredFinding[]): Report[] {
  const notices = findings.filter((finding) => canAcknowledge(finding) && finding.destination === undefined)
  const [first, ...more] = notices.toSorted((a, b) => Number(b.holds !== undefined) - Number(a.holds !== undefined))
  const others = findings.filter((finding) => !notices.includes(finding) && !isOmission(finding))
  return compact([
    ...others.map((finding) => findingReport(autopilot, finding)),
    first && findingReport(autopilot, first, more),
    omissionReport(autopilot, findings),
  ])
}

/** The audit and the backups find unsaved parts at different times. The owner gets one alert, which leads to `status`. */
function omissionReport(autopilot: Autopilot, findings: readonly StoredFinding[]): Report | undefined {
  const {catalog, ledger, timing} = autopilot
  const first = findings.find((finding) => isOmission(finding))
  if (first === undefined) return undefined

  const open = catalog.openFindings().filter((finding) => isOmission(finding))
  const wasAnnounced = open.some((finding) => {
    const subject = findingSubject(finding)
    const problem = ledger.find(subject)
    const isAudible = problem !== undefined && audibleOccurrences(problem).length > 0
    return isAudible && ledger.mutedUntil(subject) === undefined && timing.now() - finding.openedAt < UNSAVED_ALERT_MS
  })
  if (wasAnnounced) return undefined
  if (open.length === 1) return findingReport(autopilot, first)

  // The mute of one service must not hide the parts of the others.
  const keyed = findings.find((finding) => isOmission(finding) && !ledger.mutedUntil(findingSubject(finding))) ?? first
  const lines = open.map(({code, message, service}) => (namesGuests(code) ? message : `${service}: ${message}`))
  const more = lines.length > MAX_LISTED ? [`and ${lines.length - MAX_LISTED} more`] : []
  return {
    ...findingReport(autopilot, keyed),
    text: [...lines.slice(0, MAX_LISTED), ...more].join('\n'),
    nextStep: nextStep('To see how to include or waive each component', homelab`autopilot status`),
  }
}

/**
 * Builds the report of a finding. It suggests the command that fixes the cause, or else the command to acknowledge it.
 * @param more further notices to name in the same alert
 */
export function findingReport(
  autopilot: Autopilot,
  finding: StoredFinding,
  more: readonly StoredFinding[] = [],
): Report {
  const {audit, holds = [], id, code, message} = finding
  const {explanations, hasCommand, step} = alertAdvice(finding.advice)
  const messages = [message, ...more.slice(0, MAX_LISTED - 1).map((notice) => notice.message)]
  if (more.length >= MAX_LISTED) messages.push(`and ${more.length - MAX_LISTED + 1} more`)

  const lines: Prose[] = [...messages, ...explanations]
  const ids = more.length === 0 ? `finding ${id}` : `finding ${id} and ${more.length} more`
  // Leave the problem's start time and the next step out of the alert's body. The notification queue appends both.
  const held = code === 'backup-bypassed' ? 'That backup' : 'The last backup from before this change'
  if (holds.length > 0) {
    lines.push(`${held} is held, so pruning keeps it (${ids}).`)
  } else if (hasCommand && canAcknowledge(finding)) {
    lines.push(`This notice stays open until it is acknowledged (${ids}).`)
  }

  if (canAcknowledge(finding) && finding.ignore !== undefined) {
    lines.push(nextStep('If this happens regularly', homelab`autopilot ignore ${id}`))
  }

  const purpose = code === 'replica-damaged' ? 'To close this finding' : 'If this is expected'
  const fallback =
    canAcknowledge(finding) && !hasCommand
      ? nextStep(purpose, homelab`autopilot ack ${id}`)
      : nextStep('To see more', audit ? homelab`proxmox backup audit` : homelab`autopilot status`)
  return withCauses(autopilot, {
    subject: findingSubject(finding),
    code: eventOf(finding),
    severity: highestSeverity([finding, ...more].map((each) => severityOf(each))),
    title: titleOf(finding),
    text: joinProse(lines, '\n'),
    nextStep: step ?? fallback,
    ...possibleOutages(autopilot, finding),
  })
}

function titleOf(finding: StoredFinding): string {
  const {audit, code, destination} = finding
  if (isOmission(finding)) return UNSAVED_TITLE
  return (audit && AUDIT_TITLES[audit.code]) ?? TITLES[code](destination === undefined ? 'backup' : 'copy')
}

/** Returns the outages that would explain a finding. */
function possibleOutages(autopilot: Autopilot, finding: StoredFinding): Pick<Report, 'causes' | 'needsNightlyRun'> {
  const {destination, code} = finding
  if (code === 'guest-disk-full') return {}
  if (code === 'export-failed') return {causes: [monitored('api')], needsNightlyRun: true}
  if (code !== 'backup-too-old') return {causes: auditCauses(autopilot, finding), needsNightlyRun: true}

  const step = autopilot.state.lastStep(findingSubject(finding).name, destination === undefined ? 'backup' : 'copy')
  return causeOfStep(autopilot, step)
}

/** Looks up what an audit suspects. A node or storage that neither a check nor a run has ever seen explains nothing. */
function auditCauses({health, ledger}: Autopilot, {audit}: StoredFinding): Subject[] {
  const {faults = [], outages = []} = audit ?? {}
  if (outages.length === 0) return []

  const locks = compact(faults.map(({vmid}) => vmid)).map((vmid) => lockSubject(vmid))
  const known = [...locks, ...health.last().values(), ...ledger.open().map(({subject}) => subject)]
  const found = compact(outages.map((name) => known.find((subject) => subject.name === name)))
  return found.map(({key, kind, name}) => ({kind, key, name}))
}

function eventOf(finding: StoredFinding): ProblemEvent {
  const {audit, code, severity} = finding
  if (audit?.code === 'no-job' || isOmission(finding)) return 'backup_notice'
  if ((audit?.code ?? code) === 'backup-too-old') return 'backup_stale'
  if (code === 'guest-disk-full') return 'disk_space_warning'
  if (code === 'prune-failed') return 'copies_kept'
  return severity === 'problem' ? 'backup_failed' : 'backup_notice'
}

/** Returns how urgent a finding is. It is critical only if data is at risk now. */
function severityOf(finding: StoredFinding): Severity {
  const {audit, code, destination, isCritical, severity} = finding
  if (severity !== 'problem') return isCritical ? 'critical' : 'warning'

  // A guest without a job, an unsaved part and missing permissions are gaps in the setup, and no reason to wake anybody.
  const gaps = ['access-missing', 'not-restorable', 'owners-not-restorable', 'pool-hidden']
  if (audit?.code === 'no-job' || isOmission(finding) || gaps.includes(code)) return 'warning'
  // If a copy has a problem, the primary destination still has the backup.
  return destination === undefined ? 'critical' : 'warning'
}

export function plural(noun: 'backup' | 'copy'): string {
  return noun === 'copy' ? 'copies' : 'backups'
}
