import {err, ok, type Result} from 'neverthrow'
import {CANNOT_CHECK, type HealthCheck} from '../settings/health-check.js'
import type {InsideCheck} from '../checks/kind.js'
import {insideCheck} from '../checks/probe.js'
import {systemCheck} from '../checks/systemd.js'
import {isGuestService} from '../services/list.js'
import type {ServiceSettings} from '../settings/settings.js'
import {chooseForTest} from '../settings/test-choice.js'
import {defined} from '../../domain/defined.js'
import {fail, type Failure} from '../../domain/failure.js'
import {guestLabel, type Guest} from '../../domain/guest.js'
import {counted} from '../../domain/text/lines.js'
import {formatDuration} from '../../domain/time/duration.js'
import {until} from '../../domain/time/until.js'
import {BackupCheck, UNSIGNED, type FoundBackup} from '../backup/check.js'
import {CopyChoice} from '../copies/choice.js'
import {copyTargets} from '../settings/copy.js'
import {failureText, ServiceRuns, type Notice, type RunOptions} from '../runs/service-runs.js'
import type {Original, TestGuests} from './guests.js'
import {TestPlaces} from './places.js'
import {tryProject} from './project.js'

export interface RestoreTestResult {
  readonly service: string
  readonly run: string
  readonly backup: string
  /** Name of the place, for a copy. */
  readonly place?: string
  /** Seconds from the start of the restore until all checks succeeded. */
  readonly seconds: number
  /** Seconds that each phase took. */
  readonly phases: Readonly<Partial<Record<TestPhase, number>>>
  readonly checks: readonly string[]
  readonly warnings?: readonly string[]
}

export type TestPreview = Pick<RestoreTestResult, 'backup' | 'place' | 'service'>

export type TestPhase = 'boot' | 'check' | 'choose' | 'cleanup' | 'isolate' | 'restore' | 'start'

/** One in this number of tests starts from a copy in another place. */
const COPIED = 4
const BOOT_MS = 600_000
const CHECK_MS = 300_000
const PAUSE_MS = 5000

/** Runs that restore the newest backups next to the originals, without a network, and check whether they work. */
export class RestoreTests extends ServiceRuns<RestoreTestResult, RunOptions> {
  protected readonly kind = 'restore-test'
  protected override readonly canRepeat = true

  /** Returns the services to test next. */
  choose(): readonly ServiceSettings[] {
    const {settings, state} = this.autopilot
    const {count, of} = state.rounds(this.kind)
    const candidates = settings.services.flatMap(({backup, name, restoreTest}) =>
      backup && restoreTest !== undefined ? [{name, priority: restoreTest.priority, rounds: of.get(name) ?? []}] : [],
    )
    const chosen = chooseForTest(candidates, settings.restoreTests.perRound, count)
    return settings.services.filter(({name}) => chosen.includes(name))
  }

  /** Deletes the test guests that were left behind by earlier runs. */
  async sweep(): Promise<Result<readonly Guest[], Failure>> {
    const {state} = this.autopilot
    const guests = await this.autopilot.part(TestPlaces).guests()
    if (guests.isErr()) return err(guests.error)
    const active = state.activeRuns()
    // Test guests of other computers are not deleted, as their runs are missing from the state of this one.
    const tested: ReadonlySet<string | undefined> = new Set(['drill', this.kind])
    const left = await guests.value.list((run) => !active.has(run) && tested.has(state.runs(1, run)[0]?.kind))
    if (left.isErr()) return err(left.error)
    for (const guest of left.value) {
      const deleted = await guests.value.delete(guest)
      if (deleted.isErr()) return err(deleted.error)
    }

    return ok(left.value)
  }

  /** Deletes leftover test guests, but only if one of these services is a guest. */
  async sweepFor(services: readonly ServiceSettings[]): Promise<Result<readonly Guest[], Failure>> {
    return services.some((service) => isGuestService(service)) ? this.sweep() : ok([])
  }

  protected notice(result: Result<RestoreTestResult, Failure>): Notice | undefined {
    const {onFailure, onSuccess} = this.autopilot.settings.restoreTests
    return result.match(
      ({backup, seconds, warnings = []}): Notice | undefined =>
        onSuccess
          ? {
              event: 'restore_test_success',
              text: [`${backup} works after ${formatDuration(seconds)}`, ...warnings].join('\n'),
            }
          : undefined,
      (failed) => (onFailure ? {event: 'restore_test_failed', text: failureText(failed)} : undefined),
    )
  }

  protected work(
    run: string,
    service: ServiceSettings,
    options: RunOptions,
  ): Promise<Result<RestoreTestResult, Failure>> {
    return this.test(run, service, options)
  }

  /** Returns the backup or copy that the next test of a service will restore. Fails with `not-found` if there is none. */
  async preview(service: ServiceSettings): Promise<Result<TestPreview, Failure>> {
    // A test is recorded before it chooses its backup, so it counts itself.
    const backup = await this.backupToTest(service, this.recordedTests(service) + 1)
    return backup.map(({id, place}) => ({service: service.name, backup: id, ...defined({place})}))
  }

  /** Tests the newest backup of a service. Drills use this as well. */
  async test(
    run: string,
    service: ServiceSettings,
    {onNote, onPhase, signal}: Pick<RunOptions, 'onNote' | 'onPhase' | 'signal'>,
  ): Promise<Result<RestoreTestResult, Failure>> {
    const backup = await this.backupToTest(service, this.recordedTests(service))
    if (backup.isErr()) return err(inPhase('choose', backup.error))
    const {id, place, state} = backup.value
    // The files of others may be good, but that does not say anything about this service.
    if (state === 'unknown') return fail('check-failed', `choose: ${id} ${UNSIGNED}`, {details: {phase: 'choose'}})
    const stopwatch = new Stopwatch(
      () => this.autopilot.timing.now(),
      (phase) => onPhase?.(`${service.name}: ${phase}`),
    )
    const warnings: string[] = []
    const warn = (text: string): void => {
      warnings.push(text)
      onNote?.(`${service.name}: ${text}`)
    }
    const checked = isGuestService(service)
      ? await this.testGuest(run, service, backup.value.id, {signal, stopwatch, warn})
      : await this.testFiles(run, service, backup.value, {signal, stopwatch, warn})
    if (checked.isErr()) return err(checked.error)
    const seconds = stopwatch.seconds
    const {targetMs} = this.autopilot.settings.restoreTests
    if (targetMs !== undefined && seconds * 1000 > targetMs) {
      return fail(
        'check-failed',
        `${service.name} works, but its restore took ${formatDuration(seconds)} instead of ${formatDuration(targetMs / 1000)}`,
        {details: {phases: stopwatch.phases}},
      )
    }

    return ok({
      ...{service: service.name, run, backup: backup.value.id, ...defined({place}), seconds},
      ...{phases: stopwatch.phases, checks: checked.value, ...(warnings.length > 0 && {warnings})},
    })
  }

  private recordedTests({name}: ServiceSettings): number {
    return this.autopilot.state.rounds(this.kind).of.get(name)?.length ?? 0
  }

  private async backupToTest(service: ServiceSettings, tests: number): Promise<Result<FoundBackup, Failure>> {
    const copy = await this.copyToTest(service, tests)
    return copy === undefined ? new BackupCheck(this.autopilot).choose(service) : ok(copy)
  }

  /** Returns a copy for every fourth test of a service, each time from the next place. Archives of guests are not sent back for this. */
  private async copyToTest(service: ServiceSettings, tests: number): Promise<FoundBackup | undefined> {
    const {settings} = this.autopilot
    const targets = copyTargets({...settings, services: [service]}, ({place}) => {
      const isOnStorage = place.backup.root === undefined && place.backup.repository === undefined
      return !isGuestService(service) || isOnStorage
    })
    const target = tests % COPIED === 0 ? targets[(tests / COPIED) % targets.length] : undefined
    if (target === undefined) return undefined
    const found = await this.autopilot.part(CopyChoice).choose(service, {from: target.place.name})
    return found.unwrapOr(undefined)
  }

  private async testFiles(
    run: string,
    service: ServiceSettings,
    backup: FoundBackup,
    {signal, stopwatch, warn}: Watch,
  ): Promise<Result<readonly string[], Failure>> {
    const {programs, timing: clock} = this.autopilot
    const restored = await stopwatch.measure('restore', () =>
      this.autopilot.part(TestPlaces).testFiles(run, service, backup),
    )
    // What follows may fail for many other reasons than a damaged backup.
    if (restored.isErr()) {
      await this.autopilot.part(BackupCheck).judge(service, backup, restored.error)
      return err(restored.error)
    }

    const {files, folder, remove} = restored.value
    const {compose} = service
    const checks = service.restoreTest?.checks ?? this.usualChecks(service)
    try {
      const tried =
        compose === undefined
          ? ok([])
          : await stopwatch.measure('check', () =>
              tryProject({...service, compose}, folder, {checks, clock, programs, signal, warn}),
            )
      return tried.map((seen) => [counted(files, 'file'), ...seen])
    } finally {
      await remove()
    }
  }

  private usualChecks({name}: ServiceSettings): readonly HealthCheck[] {
    return this.autopilot.settings.monitoring.services.find((one) => one.name === name)?.checks ?? []
  }

  private async testGuest(
    run: string,
    service: ServiceSettings,
    backup: string,
    watch: Watch,
  ): Promise<Result<readonly string[], Failure>> {
    const {signal, stopwatch, warn} = watch
    const {delayMs, keep} = this.autopilot.settings.restoreTests
    const connected = await this.autopilot.part(TestPlaces).guests()
    if (connected.isErr()) return err(connected.error)
    const guests = connected.value
    // Deletes the guests of an interrupted attempt of this run. No other test of the run can be using them, because its services
    // are tested one after the other.
    for (const left of (await guests.list((one) => one === run)).unwrapOr([])) await guests.delete(left)
    const reached = await guests.checkAccess(service.type)
    if (reached.isErr()) return err(inPhase('choose', reached.error))
    const original = await guests.original(service)
    if (original.silent !== undefined) warn(`${original.silent}, so only its start is tested, and no health checks`)
    const restored = await stopwatch.measure('restore', () =>
      guests.restore(run, service.name, backup, original.silent !== undefined),
    )
    if (restored.isErr()) {
      const {leftBehind, node, vmid} = restored.error.details ?? {}
      // An incomplete guest has no tags yet, so later runs would not find it.
      if (leftBehind === true)
        await guests.deleteRemains(service.type === 'vm' ? 'qemu' : 'lxc', Number(vmid), String(node))
      return err(restored.error)
    }

    const guest = restored.value
    const tested = await this.testRestored(guests, service, guest, {...watch, original})
    if (keep || signal.aborted) return tested
    await this.autopilot.timing.sleep(delayMs, signal)
    const deleted = await guests.delete(guest)
    return tested.andThen((checks) =>
      deleted.isErr()
        ? err(inPhase('cleanup', {...deleted.error, message: `${guestLabel(guest)} is left: ${deleted.error.message}`}))
        : ok(checks),
    )
  }

  private async testRestored(
    guests: TestGuests,
    service: ServiceSettings,
    guest: Guest,
    {original, signal, stopwatch}: Watch & {readonly original: Original},
  ): Promise<Result<readonly string[], Failure>> {
    const isolated = await stopwatch.measure('isolate', () => guests.isolate(guest))
    if (isolated.isErr()) return err(isolated.error)
    const started = await stopwatch.measure('start', () => guests.start(guest))
    if (started.isErr()) return err(started.error)
    if (original.silent !== undefined)
      return (await stopwatch.measure('boot', () => guests.watch(guest, signal))).map((seen) => [seen])
    const booted = await stopwatch.measure('boot', () =>
      this.retry(BOOT_MS, signal, async () => (await guests.execute(guest, 'true')).mapErr(({message}) => message)),
    )
    if (booted.isErr()) return err(booted.error)
    const checks = checksOf(service, this.usualChecks(service), original.failedUnits)
    const worked = await stopwatch.measure('check', () =>
      this.retry(CHECK_MS, signal, async () => {
        for (const {name, script} of checks) {
          const problem = (await guests.execute(guest, script)).match(
            (text) => text.trim(),
            ({message}) => message,
          )
          if (problem !== '') return err(`${name}: ${problem.split('\n').slice(0, 3).join('; ')}`)
        }

        return ok(undefined)
      }),
    )
    return worked.map(() => checks.map(({name}) => name))
  }

  private async retry(
    mostMs: number,
    signal: AbortSignal,
    attempt: () => Promise<Result<unknown, string>>,
  ): Promise<Result<void, Failure>> {
    const {timing: clock} = this.autopilot
    let problem = ''
    const look = async (): Promise<Result<void, Failure> | undefined> => {
      const done = await attempt()
      if (done.isOk() && !signal.aborted) return ok(undefined)
      problem = done.isErr() ? done.error : ''
      return problem.includes(CANNOT_CHECK) ? fail('check-failed', problem) : undefined
    }
    const late = (why: 'interrupted' | 'timeout'): Result<void, Failure> =>
      why === 'interrupted' ? fail(why, why) : fail('check-failed', problem)
    return until(look, {clock, deadline: clock.now() + mostMs, late, pauseMs: PAUSE_MS, signal})
  }
}

/** Returns the checks that run inside the restored guest. */
function checksOf(
  {restoreTest}: ServiceSettings,
  usual: readonly HealthCheck[],
  failedUnits: readonly string[],
): InsideCheck[] {
  // Health checks of the type `command` run on this computer or through SSH, and would test the original.
  const chosen = restoreTest?.checks ?? usual.filter(({type}) => type !== 'command')
  const own = chosen.flatMap((check) => insideCheck(check) ?? [])
  return [systemCheck(own.length === 0, failedUnits), ...own]
}

function inPhase(phase: TestPhase, failed: Failure): Failure {
  return {...failed, message: `${phase}: ${failed.message}`, details: {...failed.details, phase}}
}

interface Watch {
  readonly signal: AbortSignal
  readonly stopwatch: Stopwatch
  warn(text: string): void
}

/** Measures the time of each phase, and adds the name of the phase to failures. */
class Stopwatch {
  readonly phases: Partial<Record<TestPhase, number>> = {}

  constructor(
    private readonly now: () => number,
    private readonly onPhase: (phase: TestPhase) => void,
  ) {}

  get seconds(): number {
    return Object.values(this.phases).reduce((sum, one) => sum + one, 0)
  }

  async measure<T>(phase: TestPhase, work: () => PromiseLike<Result<T, Failure>>): Promise<Result<T, Failure>> {
    this.onPhase(phase)
    const started = this.now()
    const done = await work()
    this.phases[phase] = Math.round((this.now() - started) / 1000)
    return done.mapErr((failed) => inPhase(phase, failed))
  }
}
