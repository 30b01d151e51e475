import {err, ok, type Result} from 'neverthrow'
import {defined} from '../../domain/defined.js'
import {failure, type Failure} from '../../domain/failure.js'
import {guestLabel, type Guest} from '../../domain/guest.js'
import {isApplicationContainer} from '../../domain/guest/application.js'
import {isBackupFault} from '../../domain/restore-test/blame.js'
import type {NamedCheck} from '../../domain/restore-test/check.js'
import type {BackupTest} from '../../domain/restore-test/result.js'
import {reasonOf} from '../../domain/restore-test/rules.js'
import {failedUnitsWarning} from '../../domain/restore-test/units.js'
import {SWITCHED_OFF} from '../../domain/restore-test/vm-watch.js'
import {homelab, prose, type Prose} from '../../domain/text/advice.js'
import {counted} from '../../domain/text/lines.js'
import {awakeTime} from '../../domain/time/clock.js'
import {formatDuration} from '../../domain/time/duration.js'
import {until} from '../../domain/time/until.js'
import {isShellRefused} from '../../repositories/failure.js'
import type {Pve} from '../../repositories/pve.js'
import type {WaitOptions} from '../operation/wait-options.js'
import type {Boot} from '../restore-test/boot.js'
import {refusedKeys} from '../restore-test/isolate.js'
import type {TestGuestPlan, TestGuests} from '../restore-test/test-guests.js'
import {Service} from '../service.js'

/** How long a failing check is repeated. Services may still be starting when the guest agent answers. */
const CHECK_RETRY_MS = 60_000
const PAUSE_MS = 2000
const OUTPUT_LENGTH = 2000
const DEGRADED = 'systemd is degraded'
const NO_MEMORY = /of memory|cannot allocate memory/i

export type TrialVerdict = Pick<BackupTest, 'hint' | 'reason' | 'result'>
type Observations = {
  -readonly [
    Key in 'bootSeconds' | 'consoleText' | 'failedUnits' | 'restore' | 'restoreSeconds' | 'screenshot'
  ]?: NonNullable<BackupTest[Key]>
}

export interface TrialOptions {
  /** Shell commands that must succeed in the guest. */
  readonly checks: readonly (NamedCheck | string)[]
  /** The time limit for the boot, and for each check. */
  readonly bootTimeoutMs: number
  readonly waitOptions: WaitOptions
  /** True if the agent of the original VM answers. A lack of evidence is then a failure. */
  readonly originalAnswers?: boolean | undefined
  /** True if an earlier backup of the guest has passed a test. A lack of evidence is then a failure. */
  readonly hasBootedBefore?: boolean | undefined
  /** True to start a VM again that the power button has switched off. */
  readonly keep?: boolean
  onIsolated(): void
}

export const INTERRUPTED: TrialVerdict = {result: 'skipped', reason: 'the run was interrupted'}

/** The verdict on a test that ended before its guest was running. */
export function verdictOf(failed: Failure): TrialVerdict {
  const hint = hintOf(failed)
  return {result: isBackupFault(failed) ? 'failed' : 'skipped', reason: reasonOf(failed), ...defined({hint})}
}

/** Replaces hints about a guest or task that the cleanup removes, and about restoring by hand. */
function hintOf(failed: Failure): Prose | undefined {
  const {details, hint, kind, message, taskLog = [], upid} = failed
  const flags = refusedKeys(failed).map((key) => `--accept-key ${key}`)
  if (flags.length > 0) return `If you know that this gives no access to the node or a network, add ${flags.join(' ')}`
  if (details?.reason === 'root-only') {
    return 'Log in as root@pam with a password. Otherwise, a VM needs SSH as root to its node, and a privileged container needs Sys.Modify on /'
  }

  if (NO_MEMORY.test([message, ...taskLog].join('\n'))) {
    return 'Stop other guests, or choose another node with --node. --memory-ceiling sets the percentage of memory that may be in use, e.g. 120'
  }

  if (kind === 'no-capacity' || details?.rejected !== undefined) {
    return 'Choose another storage with --storage or another node with --node, or free up space'
  }

  if (upid === undefined) return hint
  return kind === 'timeout'
    ? 'Allow more time with --timeout'
    : prose`For the full log: ${homelab`proxmox task log ${upid}`}`
}

/** Restores, boots and checks one test guest. The caller deletes it. */
export class Trial extends Service {
  readonly observed: Observations = {}
  readonly warnings: Prose[] = []
  /** The unknown keys that were removed from the test guest. */
  readonly removed: string[] = []
  /** The options of its image that a test container may need to boot, and did not get. */
  private missingKeys: readonly string[] = []

  constructor(
    pve: Pve,
    private readonly testGuests: TestGuests,
    private readonly plan: TestGuestPlan,
    private readonly guest: Guest,
    private readonly options: TrialOptions,
  ) {
    super(pve)
  }

  async run(): Promise<TrialVerdict> {
    const {lessMemory, prepared} = this.plan
    if (lessMemory !== undefined) this.warnings.push(`the test guest lacks ${lessMemory}, because no more is free`)
    return prepared.request.live ? this.runLive() : this.runFull()
  }

  private async runFull(): Promise<TrialVerdict> {
    const restored = await this.restore(this.options.waitOptions)
    return restored.isOk() ? this.bootAndCheck(restored.value) : verdictOf(restored.error)
  }

  /** Checks the VM while its restore task is running, and does not wait for the rest of the data. */
  private async runLive(): Promise<TrialVerdict> {
    const {clock, guest, observed} = this
    const {waitOptions} = this.options
    const end = new AbortController()
    const signal = AbortSignal.any([end.signal, waitOptions.signal ?? end.signal])
    const task: {result?: Result<Guest, Failure>} = {}
    const restoring = this.restore({...waitOptions, signal}).then((result) => (task.result = result))
    const poll = async (): Promise<Result<Guest, Failure> | undefined> => {
      const status = await this.guests.status(guest).unwrapOr(undefined)
      return task.result ?? (status === 'running' ? ok({...guest, status}) : undefined)
    }

    const running = await until(poll, {clock, late: () => restoring, pauseMs: PAUSE_MS, signal})
    if (running.isErr()) return verdictOf(running.error)

    observed.restore ??= 'live'
    const verdict = await this.bootAndCheck(running.value)
    // Only the end of the task tells a damaged backup from a VM that has stopped for another reason.
    const hasStopped = (await this.guests.status(guest).unwrapOr('stopped')) === 'stopped'
    if (!hasStopped) end.abort()

    const restored = await restoring
    return restored.isErr() && restored.error.kind !== 'interrupted' ? verdictOf(restored.error) : verdict
  }

  private async restore(options: WaitOptions): Promise<Result<Guest, Failure>> {
    const startedMs = this.clock.now()
    const restored = await this.plan.restore({...options, onWarning: (text) => this.warnings.push(text)})
    if (restored.isOk()) {
      this.observed.restore = 'full'
      this.observed.restoreSeconds = this.secondsSince(startedMs)
    }

    return restored
  }

  private async bootAndCheck(guest: Guest): Promise<TrialVerdict> {
    const {observed, options, testGuests} = this
    const missing = await testGuests.addInitOptions(guest, this.plan.prepared.plan.saved)
    if (missing.isErr()) return {...verdictOf(missing.error), result: 'skipped'}
    if (missing.value !== undefined) {
      const {keys, reason} = missing.value
      this.warnings.push(`the test guest lacks ${keys.join(', ')}: ${reason}`)
      this.missingKeys = keys.filter((key) => key !== 'lxc.signal.halt')
    }

    const isolated = await testGuests.isolate(guest)
    if (isolated.isErr()) return {...verdictOf(isolated.error), result: 'skipped'}

    this.removed.push(...isolated.value.removed)
    this.warnings.push(...isolated.value.warnings)
    if (options.waitOptions.signal?.aborted === true) return INTERRUPTED

    options.onIsolated()

    const startedMs = this.clock.now()
    const started = await testGuests.start(guest)
    if (started.isErr()) {
      const verdict = verdictOf(started.error)
      // A relative entry point cannot start outside its working directory.
      return verdict.result === 'failed' && this.missingKeys.length > 0 ? this.bootFailure(verdict.reason) : verdict
    }

    const limit = formatDuration(options.bootTimeoutMs / 1000)
    options.waitOptions.onStep?.({text: `boot of ${guestLabel(guest)} (up to ${limit})`})
    const boot = await testGuests.watch(guest, options.waitOptions.signal, options.bootTimeoutMs, {
      isApplication: isApplicationContainer(this.plan.prepared.plan.saved.values),
      powerButton: {
        waitsForAgent: options.checks.length > 0 || options.originalAnswers === true,
        beforePress: () => this.takeScreenshot(guest),
      },
    })
    const {consoleText, evidence} = boot
    if (consoleText !== '') observed.consoleText = consoleText
    if (evidence.isOk()) observed.bootSeconds = this.secondsSince(startedMs)
    if (evidence.isOk() && evidence.value === SWITCHED_OFF) return this.switchedOff(guest)

    if (evidence.isOk()) await this.warnOfFailedUnits(guest, evidence.value)

    const verdict = evidence.isOk() ? await this.runChecks(guest, evidence.value) : this.notBooted(evidence.error, boot)
    if (guest.type === 'qemu') await this.takeScreenshot(guest)
    return verdict
  }

  private async takeScreenshot(vm: Guest): Promise<void> {
    const screenshot = await this.testGuests.screenshot(vm)
    if (screenshot.isOk()) {
      this.observed.screenshot = screenshot.value
    } else if (this.observed.screenshot === undefined) {
      const warning = `no screenshot: ${screenshot.error.message}`
      if (!this.warnings.includes(warning)) this.warnings.push(warning)
    }
  }

  private async switchedOff(vm: Guest): Promise<TrialVerdict> {
    const {checks, keep} = this.options
    const started = keep === true ? await this.testGuests.start({...vm, status: 'stopped'}) : ok()
    if (started.isErr()) this.warnings.push(`the test guest was not started again: ${started.error.message}`)
    if (checks.length === 0) return {result: 'booted', reason: SWITCHED_OFF}

    const reason = `${SWITCHED_OFF}, but the checks could not run: no guest agent answered`
    return {result: 'unconfirmed', reason, hint: 'Install the QEMU guest agent in the VM'}
  }

  private notBooted({hint, kind, message}: Failure, {wasAsked, wasPressed}: Boot): TrialVerdict {
    const {hasBootedBefore, originalAnswers} = this.options
    if (kind === 'check-failed') return this.bootFailure(message)
    if (kind !== 'timeout') return {result: 'skipped', reason: message, ...defined({hint})}
    if (wasAsked && originalAnswers === true) {
      return this.bootFailure(`${message}, although the agent of the original answers`)
    }

    // The earlier backup may have passed only because of the power button.
    if (wasAsked && hasBootedBefore === true && (wasPressed || this.guest.type === 'lxc')) {
      return this.bootFailure(`${message}, although an earlier backup booted`)
    }

    return {...this.bootFailure(message), result: 'unconfirmed', ...defined({hint})}
  }

  /** A NAS does not boot without its disks, however good its backup is. */
  private bootFailure(reason: string): TrialVerdict {
    const lacks = [...this.plan.lacks, ...this.missingKeys]
    if (lacks.length === 0) return {result: 'failed', reason}
    return {result: 'unconfirmed', reason: `${reason} (the test guest lacks ${lacks.join(', ')})`}
  }

  private async warnOfFailedUnits(guest: Guest, evidence: string): Promise<void> {
    // A crash loop does not make systemd degraded, so a running one is asked too.
    if (guest.type === 'lxc' && !evidence.startsWith('systemd ')) return

    const failed = await this.testGuests.failedUnits(guest, this.options.waitOptions.signal, this.options.bootTimeoutMs)
    if (failed === undefined) return

    this.observed.failedUnits = failed
    if (failed.length > 0) this.warnings.push(failedUnitsWarning(failed))
  }

  private async runChecks(guest: Guest, evidence: string): Promise<TrialVerdict> {
    const {observed, options} = this
    let count = 0
    for (const given of options.checks) {
      const check: NamedCheck = typeof given === 'string' ? {name: given, script: given, judge: ok} : given
      const command = check.name
      const ran = await this.runCheck(guest, check)
      if (ran.isErr()) {
        const reason = `check "${command}": ${ran.error.message}`
        if (hasCheckFailed(ran.error)) return this.bootFailure(reason)
        if (check.isOptional === true) {
          this.warnings.push(`cannot run the ${reason}`)
          continue
        }

        return {
          result: 'unconfirmed',
          reason: `${evidence}, but the check "${command}" could not run: ${ran.error.message}`,
          hint: 'A check needs /bin/sh in the guest. A VM also needs a guest agent that this login may run commands with',
        }
      }

      count++
      observed.consoleText = `${observed.consoleText ?? ''}\n# ${command}\n${ran.value.slice(-OUTPUT_LENGTH)}`.trim()
    }

    const passed = count === 0 ? '' : `, and ${counted(count, 'check')} passed`
    // Most healthy containers are degraded. The units that matter are named in a warning.
    return {result: 'booted', reason: (evidence === DEGRADED ? 'systemd is running' : evidence) + passed}
  }

  private runCheck(guest: Guest, check: NamedCheck): Promise<Result<string, Failure>> {
    const {clock, options} = this
    let last = failure('interrupted', 'interrupted')
    const poll = async (): Promise<Result<string, Failure> | undefined> => {
      const executed = await this.testGuests.execute(guest, check.script, options.bootTimeoutMs)
      const ran = executed.andThen((output) => check.judge(output))
      if (ran.isOk()) return ran

      last = ran.error
      return hasCheckFailed(last) || last.details?.reason === 'agent-not-answering' ? undefined : ran
    }

    const deadline = awakeTime(clock) + Math.min(check.retryMs ?? CHECK_RETRY_MS, options.bootTimeoutMs)
    return until(poll, {
      clock,
      deadline,
      late: () => err(last),
      pauseMs: PAUSE_MS,
      signal: this.options.waitOptions.signal,
    })
  }

  private secondsSince(startedMs: number): number {
    return Math.round((this.clock.now() - startedMs) / 1000)
  }
}

/** True if the command ran, and failed or did not end. */
function hasCheckFailed(failed: Failure): boolean {
  return (failed.kind === 'task-failed' || failed.kind === 'timeout') && !isShellRefused(failed)
}
