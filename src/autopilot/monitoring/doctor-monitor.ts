import {compact} from '../../domain/compact.js'
import {defined} from '../../domain/defined.js'
import type {CheckedDiagnosis} from '../../domain/doctor/finding.js'
import type {Guest} from '../../domain/guest.js'
import {homelab, prose} from '../../domain/text/advice.js'
import {DAY_MS} from '../../domain/time/duration.js'
import type {CheckName} from '../../services/doctor/checks.js'
import {CHECK_NAMES, DoctorService} from '../../services/doctor/doctor.js'
import {asStep, nextStep} from '../core/alert.js'
import type {Autopilot} from '../core/autopilot.js'
import {ALL_NODES, monitored} from '../core/settings/monitored.js'
import {consequencesOf, withCauses} from '../problems/causes.js'
import {recovered} from '../problems/ledger.js'
import {audibleOccurrences, type Ending, type Problem, type Report} from '../problems/problem.js'
import {lockSubject, type Subject} from '../problems/subject.js'
import {ClusterWatch} from './cluster-health.js'

const TIMEOUT_MS = 8000
const CONNECTION = 'connection'
/**
 * How often SMART data is read. Reading it wakes sleeping disks, so this is less often than the other `doctor` checks.
 */
const SMART_MS = 24 * 3_600_000
/**
 * The time between rechecks of unresolved `homelab doctor` problems, as a multiple of the health check interval. By
 * default, this comes to five minutes.
 */
const STEP_INTERVALS = 5
const FULL_STEPS = 12
/**
 * The `homelab doctor` checks that may send one request per guest. Because of that cost, their unresolved problems are
 * rechecked less often.
 */
const COSTLY: ReadonlySet<CheckName> = new Set(['disks', 'snapshots'])
const COSTLY_STEPS = 4
/**
 * `auditIfDue` covers backups and their jobs, and `reviewGuestDisks` the file systems. `updates` finds only a missing
 * subscription, which is normal at home.
 */
const SKIPPED: ReadonlySet<CheckName> = new Set(['backups', 'filesystems', 'jobs', 'updates'])
const CHECKS = CHECK_NAMES.filter((check) => !SKIPPED.has(check))
/** The checks whose errors are outages or put data at risk now. Other errors, such as a stale lock, can wait a day. */
const CRITICAL: ReadonlySet<string> = new Set<CheckName>(['connection', 'ha', 'pools', 'smart'])
/** The checks whose subject is a guest. */
const ABOUT_GUEST: ReadonlySet<string> = new Set<CheckName>(['locks', 'snapshots'])

/** Runs the checks of `homelab doctor` for the daemon, and reports their problems to the ledger. */
export class DoctorMonitor {
  private smartAt = Number.NEGATIVE_INFINITY
  private fullAt = Number.NEGATIVE_INFINITY

  constructor(private readonly autopilot: Autopilot) {}

  /** How often the daemon must call `runDue`, in ms. */
  get stepMs(): number {
    return Math.min(DAY_MS, this.autopilot.settings.monitoring.intervalMs * STEP_INTERVALS)
  }

  /**
   * Runs all `homelab doctor` checks if a full run is due. Otherwise reruns only the checks with unresolved problems,
   * to notice a fix quickly.
   */
  async runDue(): Promise<void> {
    const {timing} = this.autopilot
    const steps = Math.round(Math.abs(timing.now() - this.fullAt) / this.stepMs)
    if (steps >= Math.min(FULL_STEPS, DAY_MS / this.stepMs)) {
      this.fullAt = timing.now()
      return this.run()
    }

    const open = new Set(this.openChecks())
    const isDue = (check: CheckName): boolean => check !== 'smart' && (!COSTLY.has(check) || steps % COSTLY_STEPS === 0)
    const due = CHECKS.filter((check) => open.has(check) && isDue(check))
    // Always include the connection and storage checks. Without them, other checks would misreport an unreachable node
    // or storage.
    const causes: CheckName[] = due.some(needsStorages) ? [CONNECTION, 'storages'] : [CONNECTION]
    if (due.length > 0) await this.run([...due, ...causes, 'permissions'])
  }

  /** Runs the `homelab doctor` checks. */
  async run(checks: readonly CheckName[] = CHECKS): Promise<void> {
    const {installation, state, timing} = this.autopilot
    // Skip the `homelab doctor` checks while the nodes are being upgraded, because mixed versions and maintenance mode
    // are expected then.
    if (state.updating().has(ALL_NODES)) return

    const pve = await this.autopilot.cluster()
    if (pve.isErr()) return

    const [login, ssh] = [await installation.login(), await installation.ssh()]
    const doctor = new DoctorService(pve.value, {timeoutMs: TIMEOUT_MS, login, ...defined({ssh})})
    const withSmart = checks.includes('smart') && Math.abs(timing.now() - this.smartAt) >= SMART_MS
    const selected = CHECKS.filter((name) => (name === 'smart' ? withSmart : checks.includes(name)))
    // A deployed token is limited on purpose, and `missingGrants` reports the privileges that it really lacks.
    const isDeployed = await installation.isDeployed(this.autopilot)
    const found = (await doctor.examine(selected)).filter(({code}) => !isDeployed || code !== 'permissions-missing')
    // If the cluster is unreachable, do nothing: the health checks report that outage.
    if (found.some(({code}) => code === 'server-unreachable')) return

    const failed = found.filter(({code}) => code === 'not-checked')
    // Retry the SMART check ahead of schedule only if it failed for all disks. Otherwise, one disk without SMART data
    // would cause constant retries that keep the other disks from sleeping.
    const isSmartFailed = failed.some(({check, part}) => check === 'smart' && part === undefined)
    if (withSmart && !isSmartFailed) this.smartAt = timing.now()

    const unchecked = new Set([...failed.map(({check}) => check), ...CHECKS.filter((name) => !selected.includes(name))])
    const guests = await this.guestsFor(found)
    if (guests === undefined) unchecked.add('locks')

    state.transaction(() => this.report(found, unchecked, guests))
  }

  /** Lists the guests if a new or open problem is about one. Undefined otherwise, or if the request fails. */
  private async guestsFor(found: readonly CheckedDiagnosis[]): Promise<readonly Guest[] | undefined> {
    if (![...this.openChecks(), ...found.map(({check}) => check)].some((check) => ABOUT_GUEST.has(check))) {
      return undefined
    }

    return (await this.autopilot.part(ClusterWatch).read(Infinity)).unwrapOr(undefined)?.guests
  }

  /** Returns the checks that have an open problem. */
  private openChecks(): string[] {
    return compact(this.autopilot.ledger.open().map(({subject}) => subject.examined?.check))
  }

  /** @param unchecked the checks that did not run or failed, whose earlier problems stay open */
  private report(
    found: readonly CheckedDiagnosis[],
    unchecked: ReadonlySet<string>,
    guests: readonly Guest[] | undefined,
  ): void {
    const {autopilot} = this
    const offline = found.find(({code}) => code === 'node-offline')?.subject
    const reports = found
      .filter((finding) => !isMonitored(finding) && (finding.check !== 'locks' || guests !== undefined))
      .map((finding) => withCauses(autopilot, doctorReport(finding, offline, guests)))
    // The worst finding about a subject comes first.
    const current = [...Map.groupBy(reports, ({subject}) => subject.key).values()].map(([worst]) => worst!)
    const added = current.filter(({subject}) => autopilot.ledger.find(subject) === undefined)

    // A certificate that was about to expire and now has expired is not resolved.
    const isReplaced = ({examined}: Subject): boolean =>
      added.some(
        ({subject}) => subject.examined?.check === examined?.check && subject.examined?.item === examined?.item,
      )
    const isExamined = ({subject}: Problem): boolean => {
      const {check} = subject.examined ?? {}
      return check !== undefined && (isReplaced(subject) || (!unchecked.has(check) && !isHidden(check, found)))
    }

    const endingOf = ({subject}: Problem): Ending => {
      const {check = '', item = ''} = subject.examined ?? {}
      if (isReplaced(subject) || !CHECKS.some((known) => known === check)) return {text: 'another problem replaces it'}

      const isGone = ABOUT_GUEST.has(check) && guests !== undefined && guestNamed(item, guests) === undefined
      return isGone ? {text: 'it is no longer in the cluster'} : recovered('the problem is resolved')
    }

    const audible = current.map((report) => ({...report, isSilent: this.isKnownByConsequence(report)}))
    autopilot.ledger.report(isExamined, audible, endingOf)
  }

  /** True if the channels that want an alert hear of its subject anyway, through a backup that has failed because of it. */
  private isKnownByConsequence({code, subject}: Report): boolean {
    const {ledger, settings} = this.autopilot
    const channels = settings.channels.filter(({on}) => on.has(code))
    return consequencesOf(subject, ledger.open()).some(
      (consequence) =>
        audibleOccurrences(consequence).length > 0 &&
        ledger.mutedUntil(consequence.subject) === undefined &&
        channels.every(({on}) => on.has(consequence.code)),
    )
  }
}

/** The `homelab doctor` checks that fail as a side effect whenever a node is offline. */
const NEEDS_ALL_NODES: ReadonlySet<string> = new Set<CheckName>(['ha', 'quorum', 'replications'])

/**
 * Returns the report of a problem that `homelab doctor` found. If the fix is a single `homelab` command, the alert
 * suggests it. Otherwise it suggests running `homelab doctor`, which prints the fix.
 * @param offlineNode the name of a node that is offline, if there is one
 */
export function doctorReport(finding: CheckedDiagnosis, offlineNode?: string, guests: readonly Guest[] = []): Report {
  const {check, code, evidence, fix = '', message, severity} = finding
  const step = asStep(prose`To fix it: ${fix}`) ?? nextStep('To see more', homelab`doctor`)
  const isSideEffect = offlineNode !== undefined && (NEEDS_ALL_NODES.has(check) || code === 'ceph-degraded')
  const urgency = {problem: CRITICAL.has(check) ? 'critical' : 'warning', warning: 'warning', notice: 'info'} as const
  return {
    subject: subjectOf(finding, guests),
    code: 'cluster_problem',
    severity: urgency[severity],
    text: evidence === undefined ? message : prose`${message} (${evidence})`,
    nextStep: step,
    ...(code === 'guest-locked' && {impact: 'A locked guest cannot be backed up.'}),
    ...(isSideEffect && {causes: [monitored('node', offlineNode)]}),
  }
}

const needsStorages = (check: string): boolean => check === 'disks'

/**
 * True if a `doctor` check was incomplete because a node or storage is unreachable. Problems that the check found
 * earlier must then stay open.
 */
function isHidden(check: string, found: readonly CheckedDiagnosis[]): boolean {
  return found.some((finding) =>
    finding.check === CONNECTION
      ? check !== CONNECTION
      : needsStorages(check) && ['node-stalled', 'storage-offline', 'storage-slow'].includes(finding.code),
  )
}

/**
 * True for `homelab doctor` results that need no alert: problems that the health checks already report, and checks that
 * could not run.
 */
function isMonitored({check, code}: CheckedDiagnosis): boolean {
  return check === 'storages' || code === 'node-offline' || code === 'quorum-lost' || code === 'not-checked'
}

function subjectOf(
  {check, code, message, part = '', subject: item}: CheckedDiagnosis,
  guests: readonly Guest[],
): Subject {
  const name = `${item}: ${message}`
  const locked = code === 'guest-locked' ? guestNamed(item, guests) : undefined
  if (locked !== undefined) return {...lockSubject(locked.vmid), name, examined: {check, item: String(locked.vmid)}}
  return {kind: 'doctor', key: `${check} ${item}: ${code} ${part}`.trimEnd(), name, examined: {check, item}}
}

/** Returns undefined if the guest was removed or renamed. */
function guestNamed(item: string, guests: readonly Guest[]): Guest | undefined {
  return guests.find(({name, vmid}) => [name, String(vmid), `vmid=${vmid}`].includes(item))
}
