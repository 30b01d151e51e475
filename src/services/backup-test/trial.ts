import {err, ok, type Result} from 'neverthrow'
import {reasonOf} from '../../domain/restore-test/rules.js'
import {defined} from '../../domain/defined.js'
import {failure, type Failure} from '../../domain/failure.js'
import {guestLabel, type Guest} from '../../domain/guest.js'
import {isBackupFault} from '../../domain/restore-test/blame.js'
import type {BackupTest} from '../../domain/restore-test/result.js'
import {isShellRefused} from '../../domain/shell/shell-refused.js'
import {counted} from '../../domain/text/lines.js'
import {shellWord} from '../../domain/text/shell-words.js'
import {until} from '../../domain/time/until.js'
import type {Pve} from '../../repositories/pve.js'
import type {WaitOptions} from '../operation/wait-options.js'
import {refusedKeys} from '../restore-test/isolate.js'
import type {TestGuestPlan, TestGuests} from '../restore-test/test-guests.js'
import {Service} from '../service.js'

/** How long a failing check is repeated. Services may still be starting when the guest agent answers. */
const CHECK_RETRY_MS = 60_000
const PAUSE_MS = 2000
const OUTPUT_LENGTH = 2000

export type Verdict = Pick<BackupTest, 'hint' | 'reason' | 'result'>
type Observations = {
  -readonly [Key in 'bootSeconds' | 'consoleText' | 'restore' | 'restoreSeconds' | 'screenshot']?: NonNullable<
    BackupTest[Key]
  >
}

export interface TrialOptions {
  /** Shell commands that must succeed in the guest. */
  readonly checks: readonly string[]
  /** The time limit for the boot, and for each check. */
  readonly bootTimeoutMs: number
  readonly waitOptions: WaitOptions
  onIsolated(): void
}

export const INTERRUPTED: Verdict = {result: 'skipped', reason: 'the run was interrupted'}

/** The verdict on a test that ended before its guest was running. */
export function verdictOf(failed: Failure): Verdict {
  const hint = hintOf(failed)
  return {result: isBackupFault(failed) ? 'failed' : 'skipped', reason: reasonOf(failed), ...defined({hint})}
}

/** Replaces hints about a guest or task that the cleanup removes, and about restoring by hand. */
function hintOf(failed: Failure): string | undefined {
  const {details, hint, kind, upid} = failed
  const flags = refusedKeys(failed).map((key) => `--accept-key ${key}`)
  if (flags.length > 0) return `If you know that this gives no access to the node or a network, add ${flags.join(' ')}`
  if (details?.['reason'] === 'root-only')
    return 'Log in as root@pam with a password. Otherwise, a VM needs SSH as root to its node, and a privileged container needs Sys.Modify on /'
  if (kind === 'no-capacity' || details?.['rejected'] !== undefined)
    return 'Choose another storage with --storage or another node with --node, or free up space and memory'
  if (upid === undefined) return hint
  return kind === 'timeout'
    ? 'Allow more time with --timeout'
    : `For the full log: homelab proxmox task log ${shellWord(upid)}`
}

/** Restores, boots and checks one test guest. The caller deletes it. */
export class Trial extends Service {
  readonly observed: Observations = {}
  readonly warnings: string[] = []
  /** The unknown keys that were removed from the test guest. */
  readonly removed: string[] = []

  constructor(
    pve: Pve,
    private readonly testGuests: TestGuests,
    private readonly plan: TestGuestPlan,
    private readonly guest: Guest,
    private readonly options: TrialOptions,
  ) {
    super(pve)
  }

  async run(): Promise<Verdict> {
    if (this.plan.prepared.request.live) return this.runLive()
    const restored = await this.restore(this.options.waitOptions)
    return restored.isOk() ? this.bootAndCheck(restored.value) : verdictOf(restored.error)
  }

  /** Checks the VM while its restore task is running, and does not wait for the rest of the data. */
  private async runLive(): Promise<Verdict> {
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
    const onWarning = (text: string): void => {
      // The result already lists the raw LXC options as removed.
      if (!text.includes('skipping custom lxc options')) this.warnings.push(text)
    }
    const restored = await this.plan.restore({...options, onWarning})
    if (restored.isOk()) {
      this.observed.restore = 'full'
      this.observed.restoreSeconds = this.secondsSince(startedMs)
    }

    return restored
  }

  private async bootAndCheck(guest: Guest): Promise<Verdict> {
    const {observed, options, testGuests} = this
    const isolated = await testGuests.isolate(guest)
    if (isolated.isErr()) return {...verdictOf(isolated.error), result: 'skipped'}
    this.removed.push(...isolated.value.removed)
    this.warnings.push(...isolated.value.warnings)
    if (options.waitOptions.signal?.aborted) return INTERRUPTED
    options.onIsolated()

    const startedMs = this.clock.now()
    const started = await testGuests.start(guest)
    if (started.isErr()) return verdictOf(started.error)
    options.waitOptions.onStep?.({text: `boot of ${guestLabel(guest)}`})
    const {consoleText, evidence} = await testGuests.watch(guest, options.waitOptions.signal, options.bootTimeoutMs)
    if (consoleText !== '') observed.consoleText = consoleText
    if (evidence.isOk()) observed.bootSeconds = this.secondsSince(startedMs)
    const verdict = evidence.isOk() ? await this.runChecks(guest, evidence.value) : this.notBooted(evidence.error)

    if (guest.type === 'qemu') {
      const screenshot = await testGuests.screenshot(guest)
      if (screenshot.isOk()) observed.screenshot = screenshot.value
      else this.warnings.push(`no screenshot: ${screenshot.error.message}`)
    }

    return verdict
  }

  private notBooted({hint, kind, message}: Failure): Verdict {
    const {lacks} = this.plan
    // A NAS does not boot without its disks, however good its backup is.
    const reason = lacks.length === 0 ? message : `${message} (the test guest lacks ${lacks.join(', ')})`
    return {
      result: kind === 'check-failed' && lacks.length === 0 ? 'failed' : 'unconfirmed',
      reason,
      ...defined({hint}),
    }
  }

  private async runChecks(guest: Guest, evidence: string): Promise<Verdict> {
    const {observed, options} = this
    for (const command of options.checks) {
      const ran = await this.runCheck(guest, command)
      if (ran.isErr()) {
        if (hasCheckFailed(ran.error)) return {result: 'failed', reason: `check "${command}": ${ran.error.message}`}
        return {
          result: 'unconfirmed',
          reason: `${evidence}, but the check "${command}" could not run: ${ran.error.message}`,
          hint: '--exec needs /bin/sh in the guest. A VM also needs a guest agent that this login may run commands with',
        }
      }

      observed.consoleText = `${observed.consoleText ?? ''}\n# ${command}\n${ran.value.slice(-OUTPUT_LENGTH)}`.trim()
    }

    const passed = options.checks.length === 0 ? '' : `, and ${counted(options.checks.length, 'check')} passed`
    return {result: 'booted', reason: evidence + passed}
  }

  private runCheck(guest: Guest, command: string): Promise<Result<string, Failure>> {
    const {clock, options} = this
    let last = failure('interrupted', 'interrupted')
    const poll = async (): Promise<Result<string, Failure> | undefined> => {
      const ran = await this.testGuests.execute(guest, command, options.bootTimeoutMs)
      if (ran.isOk()) return ran
      last = ran.error
      return hasCheckFailed(last) || last.details?.['reason'] === 'agent-not-answering' ? undefined : ran
    }
    const deadline = clock.now() + Math.min(CHECK_RETRY_MS, options.bootTimeoutMs)
    return until(poll, {clock, deadline, late: () => err(last), pauseMs: PAUSE_MS, signal: options.waitOptions.signal})
  }

  private secondsSince(startedMs: number): number {
    return Math.round((this.clock.now() - startedMs) / 1000)
  }
}

/** True if the command ran, and failed or did not end. */
function hasCheckFailed(failed: Failure): boolean {
  return (failed.kind === 'task-failed' || failed.kind === 'timeout') && !isShellRefused(failed)
}
