import {defined} from '../../domain/defined.js'
import type {CheckedDiagnosis} from '../../domain/doctor/finding.js'
import {groupBy} from '../../domain/group-by.js'
import type {Guest} from '../../domain/guest.js'
import {homelab, prose} from '../../domain/text/advice.js'
import {DAY_MS} from '../../domain/time/duration.js'
import type {CheckName} from '../../services/doctor/checks.js'
import {CHECK_NAMES, DoctorService} from '../../services/doctor/doctor.js'
import {asStep, nextStep, type ProblemAlert} from '../core/alert.js'
import type {Autopilot} from '../core/autopilot.js'
import {lockId} from '../core/causes.js'
import {ALL_NODES, monitored} from '../core/settings/monitored.js'
import {Outbox} from '../notifications/outbox.js'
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

/** Runs the checks of `homelab doctor` for the daemon, and sends one alert for each new problem. */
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
    const {state, timing} = this.autopilot
    const steps = Math.round(Math.abs(timing.now() - this.fullAt) / this.stepMs)
    if (steps >= Math.min(FULL_STEPS, DAY_MS / this.stepMs)) {
      this.fullAt = timing.now()
      return this.run()
    }

    const open = new Set(state.messages.open('finding').map(({key}) => key.split(' ')[1]))
    const isDue = (check: CheckName): boolean => check !== 'smart' && (!COSTLY.has(check) || steps % COSTLY_STEPS === 0)
    const due = CHECKS.filter((check) => open.has(check) && isDue(check))
    // Always include the connection and storage checks. Without them, other checks would misreport an unreachable node
    // or storage.
    const causes: CheckName[] = due.some(needsStorages) ? [CONNECTION, 'storages'] : [CONNECTION]
    if (due.length > 0) await this.run([...due, ...causes, 'permissions'])
  }

  /** Runs the `homelab doctor` checks, and queues alerts for new and resolved problems. */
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
    const open = this.autopilot.state.messages.open('finding').map(({key}) => key.split(' ')[1] ?? '')
    if (![...open, ...found.map(({check}) => check)].some((check) => ABOUT_GUEST.has(check))) return undefined
    return (await this.autopilot.part(ClusterWatch).read(Infinity)).unwrapOr(undefined)?.guests
  }

  /**
   * Queues alerts for the problems that `homelab doctor` has newly found or no longer finds.
   * @param unchecked the checks that did not run or failed, whose earlier problems must not be reported as resolved
   */
  private report(
    found: readonly CheckedDiagnosis[],
    unchecked: ReadonlySet<string>,
    guests: readonly Guest[] | undefined,
  ): void {
    const {messages} = this.autopilot.state
    const outbox = this.autopilot.part(Outbox)
    const current = groupBy(
      found.filter((finding) => !isMonitored(finding) && (finding.check !== 'locks' || guests !== undefined)),
      (finding) => alertIdOf(finding, guests),
    )
    const open = new Map(messages.open('finding').map(({key, name}) => [key.slice(key.indexOf(' ') + 1), name]))
    const offline = found.find(({code}) => code === 'node-offline')?.subject
    const added = [...current].filter(([id]) => !open.has(id)).map(([, [worst]]) => worst!)
    for (const finding of added) {
      const alert = {...doctorAlert(finding, offline), id: alertIdOf(finding, guests)}
      if (!outbox.isKnownByConsequence(alert)) outbox.queue(alert)
    }

    for (const [id, name] of open) {
      const [check = ''] = id.split(' ')
      // A certificate that was about to expire and now has expired is not resolved.
      const isReplaced =
        !current.has(id) && added.some((other) => `${id}:`.startsWith(`${other.check} ${other.subject}:`))
      if (isReplaced || !CHECKS.some((known) => known === check)) {
        outbox.dismiss({id, topic: 'finding'})
      } else if (current.has(id) || unchecked.has(check) || isHidden(check, found)) {
        continue
      } else if (ABOUT_GUEST.has(check) && guests !== undefined && guestOf(id, guests) === undefined) {
        outbox.dismiss({id, topic: 'finding'})
      } else {
        outbox.queue({event: 'service_recovered', name, body: 'the problem is resolved', id, topic: 'finding'})
      }
    }
  }
}

/** The `homelab doctor` checks that fail as a side effect whenever a node is offline. */
const NEEDS_ALL_NODES: ReadonlySet<string> = new Set<CheckName>(['ha', 'quorum', 'replications'])

/**
 * Returns the alert for a problem that `homelab doctor` found. If the fix is a single `homelab` command, the alert
 * suggests it. Otherwise it suggests running `homelab doctor`, which prints the fix.
 * @param offlineNode the name of a node that is offline, if there is one
 */
export function doctorAlert(finding: CheckedDiagnosis, offlineNode?: string): ProblemAlert {
  const {check, code, evidence, fix = '', message, severity, subject} = finding
  const step = asStep(prose`To fix it: ${fix}`) ?? nextStep('To see more', homelab`doctor`)
  const isSideEffect = offlineNode !== undefined && (NEEDS_ALL_NODES.has(check) || code === 'ceph-degraded')
  const urgency = {problem: CRITICAL.has(check) ? 'critical' : 'warning', warning: 'warning', notice: 'info'} as const
  return {
    event: 'cluster_problem',
    id: idOf(finding),
    severity: urgency[severity],
    name: `${subject}: ${message}`,
    body: evidence === undefined ? message : prose`${message} (${evidence})`,
    nextStep: step,
    ...(code === 'guest-locked' && {impact: 'A locked guest cannot be backed up.'}),
    outage: isSideEffect ? monitored('node', offlineNode).name : undefined,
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

function idOf({check, code, part = '', subject}: CheckedDiagnosis): string {
  return `${check} ${subject}: ${code} ${part}`.trimEnd()
}

/** Returns the guest that the ID of a problem names, or undefined if it was removed or renamed. */
function guestOf(id: string, guests: readonly Guest[]): Guest | undefined {
  const subject = id.slice(id.indexOf(' ') + 1, id.indexOf(':'))
  return guests.find(({name, vmid}) => [name, String(vmid), `vmid=${vmid}`].includes(subject))
}

/** A lock is identified by the VMID, so that a failed backup can name it as its cause. */
function alertIdOf(finding: CheckedDiagnosis, guests: readonly Guest[] = []): string {
  const locked = finding.code === 'guest-locked' ? guestOf(idOf(finding), guests) : undefined
  return locked === undefined ? idOf(finding) : lockId(locked.vmid)
}
