import type {Backup} from '../backup/backup.js'
import {defined} from '../defined.js'
import {guestOnNode, type GuestOnNode} from '../guest.js'
import type {RecordedTest} from '../restore-test/recorded.js'
import {UNKNOWN_CODES, type AuditCode} from './codes.js'
import {contentFaults} from './contents.js'
import {coverageFaults, enabledJobs, exclusionFaults, exemptionOf, jobFaults} from './coverage.js'
import {newestGood, timeOf, type AuditFacts, type GuestFacts, type SkippedCheck} from './facts.js'
import {findingsOf, warning, type AuditFinding, type Fault} from './finding.js'
import {isIgnored, type IgnoreRule} from './ignore.js'
import {integrityFaults} from './integrity.js'
import {leftoverFaults} from './leftovers.js'
import {notificationFaults} from './notifications.js'
import {withOmissionAsProblem} from './omissions.js'
import {ageFaults, runFaults, scheduleFaults} from './runs.js'
import {savedBeforeSleep} from './sleeping.js'
import {survivalFaults} from './survival.js'
import {syncFaults} from './synced-copies.js'
import {lastTestOf, testFaults, type LastTest} from './test-results.js'

/** The six questions. */
const RULES = [
  coverageFaults,
  runFaults,
  scheduleFaults,
  contentFaults,
  integrityFaults,
  survivalFaults,
  syncFaults,
  notificationFaults,
]

/** The signs of one bad backup. Each explains the ones after it. */
const SIGNS_OF_DAMAGE: readonly AuditCode[] = ['backup-damaged', 'test-failed', 'backup-shrank']

export interface AuditOptions {
  readonly ignore?: readonly IgnoreRule[]
  /** A limit for the age of each guest's newest backup, in addition to the schedules. */
  readonly maxAgeMs?: number
  /** True if the user chose some guests. Findings that concern no guest are then left out. */
  readonly isSelection?: boolean
  /** The results of `backup test` for this cluster, latest first. */
  readonly tests?: readonly RecordedTest[]
}

export interface GuestAudit extends GuestOnNode {
  readonly state: 'ok' | 'problem' | 'unknown' | 'warning'
  /** Why the guest needs no backup. */
  readonly exempt?: 'excluded' | 'template'
  /** The enabled jobs that include the guest. */
  readonly jobs: readonly string[]
  /** The newest backup that is not known to be damaged or another guest's. */
  readonly newest?: Pick<Backup, 'storage' | 'time' | 'volume'>
  /** The age of `newest`, or of a later backup on a storage that sleeps. */
  readonly ageSeconds?: number
  readonly lastTest?: LastTest
  readonly codes: readonly AuditCode[]
}

export interface AuditReport {
  readonly guests: readonly GuestAudit[]
  /** Worst first. */
  readonly findings: readonly AuditFinding[]
  /** The findings that ignore rules have silenced. */
  readonly ignored: readonly AuditFinding[]
  readonly skipped: readonly SkippedCheck[]
}

/** Applies the rules to each audited guest and each job. The result includes ignored faults. */
export function auditFaults(facts: AuditFacts, {isSelection, maxAgeMs, tests = []}: AuditOptions = {}): Fault[] {
  return [
    ...facts.audited.flatMap((subject) =>
      [...faultsOf(subject, facts, subject.service?.maxAgeMs ?? maxAgeMs), ...testFaults(subject, facts, tests)].map(
        (fault) => ({
          ...fault,
          guest: subject.guest,
        }),
      ),
    ),
    ...(isSelection ? [] : jobFaults(facts)),
    ...leftoverFaults(facts),
  ]
}

/** Judges the backups of the audited guests. */
export function auditReport(facts: AuditFacts, options: AuditOptions = {}): AuditReport {
  const {ignore = [], tests = []} = options
  const faults = auditFaults(facts, options)
  const isSilenced = (fault: Fault) => isIgnored(ignore, fault)
  const open = withoutConsequences(faults.filter((fault) => !isSilenced(fault)))
  const findings = findingsOf(
    open.map((fault) => withOmissionAsProblem(fault, facts)),
    facts.guests,
  )
  return {
    guests: facts.audited.map((subject) => rowOf(subject, findings, facts, tests)),
    findings,
    ignored: findingsOf(faults.filter(isSilenced), facts.guests),
    skipped: facts.skipped,
  }
}

/** Keeps one fault for each bad backup. A disk that dropped out explains a smaller one. */
export function withoutConsequences(faults: readonly Fault[]): Fault[] {
  const signs = faults.filter(({code}) => SIGNS_OF_DAMAGE.includes(code))
  const rank = ({code}: Fault) => SIGNS_OF_DAMAGE.indexOf(code)
  const withoutDisk = faults.filter(({code, severity}) => code === 'disk-excluded' && severity === 'problem')
  return faults
    .filter(({code, guest}) => code !== 'backup-shrank' || !withoutDisk.some((other) => other.guest === guest))
    .filter((fault) => !signs.some((other) => other.volume === fault.volume && rank(other) < rank(fault)))
}

function faultsOf(subject: GuestFacts, facts: AuditFacts, maxAgeMs: number | undefined): Fault[] {
  const {failure, guest} = subject
  const tooOld = maxAgeMs === undefined ? [] : ageFaults(subject, facts, maxAgeMs)
  const exemption = subject.service === undefined ? exemptionOf(guest, facts) : undefined
  if (exemption !== undefined) return [...tooOld, ...(exemption === 'excluded' ? exclusionFaults(subject, facts) : [])]
  if (facts.nodes.get(guest.node)?.isOnline !== true) {
    return [...tooOld, warning('node-offline', `node ${guest.node} is offline or does not answer`)]
  }

  const unread = failure === undefined ? [] : [warning('not-checked', failure.message)]
  // For a guest in a job, the rules report the storage of that job.
  const skipped = facts.unlisted.find(({isSkipped, node}) => isSkipped && node === guest.node)
  if (skipped !== undefined && enabledJobs(guest, facts).length === 0) {
    unread.push(warning('not-checked', `the backups were not listed: ${skipped.reason}`))
  }

  return [...tooOld, ...unread, ...RULES.flatMap((rule) => rule(subject, facts))]
}

/** The time of the guest's newest good backup on any storage, in ms since 1970. 0 if there is none. */
export function lastSavedMs(subject: GuestFacts, facts: AuditFacts): number {
  const newest = newestGood(subject)
  return Math.max(newest === undefined ? 0 : timeOf(newest), savedBeforeSleep(subject, facts))
}

function rowOf(
  subject: GuestFacts,
  all: readonly AuditFinding[],
  facts: AuditFacts,
  tests: readonly RecordedTest[],
): GuestAudit {
  const {guest} = subject
  const findings = all.filter(({vmids}) => vmids.includes(guest.vmid))
  const newest = newestGood(subject)
  const savedMs = lastSavedMs(subject, facts)
  return defined({
    ...guestOnNode(guest),
    state: stateOf(findings),
    exempt: exemptionOf(guest, facts),
    jobs: enabledJobs(guest, facts).map(({id}) => id),
    newest: newest && {storage: newest.storage, time: newest.time, volume: newest.volume},
    ageSeconds: savedMs === 0 ? undefined : Math.max(0, Math.round((facts.nowMs - savedMs) / 1000)),
    lastTest: lastTestOf(subject, facts, tests),
    codes: [...new Set(findings.map(({code}) => code))],
  })
}

function stateOf([worst]: readonly AuditFinding[]): GuestAudit['state'] {
  if (worst === undefined || worst.severity === 'notice') return 'ok'
  return UNKNOWN_CODES.has(worst.code) ? 'unknown' : worst.severity
}
