import {ok, safeTry, type Result} from 'neverthrow'
import {defined} from '../../../domain/defined.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {formatDuration} from '../../../domain/time/duration.js'
import {nextScheduled} from '../../../domain/time/schedule.js'
import type {Autopilot} from '../../core/autopilot.js'
import type {Async} from '../../core/drivers/payload.js'
import type {TestGuest} from '../../core/drivers/restorer.js'
import {UNSIGNED} from '../../backup/catalog/selection.js'
import {isNotTestable, NOT_TESTABLE_PREFIX, notTestable} from '../../backup/catalog/test-outcome.js'
import {targetStatus} from '../../backup/catalog/target-status.js'
import {chooseBackup, openBackup} from '../../backup/lookup.js'
import {ServiceRuns, type Notice, type RunOptions} from '../../core/runs/service-runs.js'
import {isUnreachableFailure, timeOfRun} from '../../core/settings/run.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import {copyTargets, isInCluster, primaryTarget, type Target} from '../../core/settings/target.js'
import {dueForTest, longestUntested, type TestCandidate} from './due.js'
import {testInFolder} from './files.js'
import {testInSandbox} from './guests.js'
import {checkJobWindow} from './job-window.js'
import {inPhase, Stopwatch, type TestProof, type TestPhase, type RunningTest} from './trial.js'
import type {Backup} from '../../core/state/catalog-records.js'

export interface RestoreTestResult extends TestProof {
  readonly service: string
  readonly run: string
  readonly backup: string
  /** The destination that stores the tested backup. Set only if the restore test used a backup copy. */
  readonly place?: string
  /** Seconds from the start of the restore until all checks passed. */
  readonly seconds: number
  /** Seconds that each phase took. */
  readonly phases: Readonly<Partial<Record<TestPhase, number>>>
  readonly warnings?: readonly string[]
}

export type TestPreview = Pick<RestoreTestResult, 'backup' | 'place' | 'service'>

/** Describes the result of a passed restore test, such as `works after 33s`. */
export function testOutcome(result: Pick<RestoreTestResult, 'partial' | 'seconds'>): string {
  const duration = formatDuration(result.seconds)
  const limit = testLimitation(result)
  return limit === undefined ? `works after ${duration}` : `restored in ${duration}: ${limit}`
}

/**
 * Returns a caveat for a restore test that passed but tested the service only partly. Returns undefined for a full
 * test.
 */
export function testLimitation({partial}: Pick<RestoreTestResult, 'partial'>): string | undefined {
  return partial ? 'files intact, service only partly tested' : undefined
}

/** Every fourth restore test of a service uses a copy destination instead of the primary one. */
const COPY_INTERVAL = 4
/** How many services `autopilot restore-test` tests if the user names none. */
const ON_REQUEST = 3

declare module '../../core/runs/step-data.js' {
  interface RunData {
    'restore-test': {progress: never; result: RestoreTestResult}
  }
}

/**
 * Performs restore tests: restores the newest backups alongside the originals, without network access, and checks that
 * they work.
 */
export class RestoreTests extends ServiceRuns<'restore-test', RunOptions> {
  protected readonly kind = 'restore-test'
  protected override readonly retriesMissedSteps = true

  /** Chooses the services that have gone longest without a test, whether or not they are due. */
  choose(services: readonly ServiceSettings[] = this.autopilot.settings.services): readonly ServiceSettings[] {
    const {settings, timing} = this.autopilot
    return longestUntested(this.candidates(services), timing.now())
      .slice(0, settings.restoreTests.perRound ?? ON_REQUEST)
      .map(({service}) => service)
  }

  /** Chooses the services for a scheduled run. Skips those that have no backup yet, which has an alert of its own. */
  due(schedule: string): readonly ServiceSettings[] {
    const {catalog, settings, timing} = this.autopilot
    const services = settings.services.filter(({name}) => catalog.hasReplicas(name))
    if (settings.restoreTests.perRound !== undefined) return this.choose(services)
    const now = timing.now()
    const nextRunAt = (nextScheduled(schedule, now / 1000, settings.timeZone) ?? Infinity) * 1000
    return dueForTest(this.candidates(services), now, nextRunAt).map(({service}) => service)
  }

  /**
   * Deletes the test guests left over from finished restore tests on the hypervisors of these services. Returns the
   * deleted guests.
   */
  sweep(services: readonly ServiceSettings[] = this.autopilot.settings.services): Async<readonly TestGuest[]> {
    const {drivers, state} = this.autopilot
    const sandboxes = services.flatMap((service) => drivers.source(service).sandbox ?? [])
    const byScope = new Map(sandboxes.map((sandbox) => [sandbox.scope, sandbox]))
    // Delete a test guest only if its run is recorded here and has finished. Test guests of unknown runs may belong to
    // another installation.
    const isOver = (run: string): boolean => {
      const kind = state.runs(1, run)[0]?.kind
      return (kind === 'drill' || kind === 'restore-test') && !state.activeRuns().has(run)
    }

    return safeTry(async function* () {
      const deleted: TestGuest[] = []
      for (const sandbox of byScope.values()) {
        for (const guest of yield* sandbox.list(isOver)) {
          yield* guest.delete()
          deleted.push(guest)
        }
      }

      return ok(deleted)
    })
  }

  /** Returns the backup or copy that the next test of a service will restore. Fails with `not-found` if there is none. */
  preview(service: ServiceSettings): Async<TestPreview> {
    // The sequence number of a restore test decides whether it uses the primary backup or a copy. Pass the number that
    // the next test will have.
    const backup = backupToTest(this.autopilot, service, this.recordedTests(service) + 1)
    return backup.map(({id, place}) => ({service: service.name, backup: id, ...defined({place})}))
  }

  /** Runs a restore test on the newest backup of a service. Recovery drills also use this method. */
  test(
    run: string,
    service: ServiceSettings,
    {onNote, onPhase, signal}: Pick<RunOptions, 'onNote' | 'onPhase' | 'signal'>,
  ): Async<RestoreTestResult> {
    const {autopilot} = this
    const {drivers, settings, timing} = autopilot
    const {name} = service
    const number = this.recordedTests(service)
    return safeTry(async function* () {
      const backup = yield* backupToTest(autopilot, service, number).mapErr((failed) => inPhase('choose', failed))
      // Do not test an unsigned backup. Anyone may have written it, so a passed test would prove nothing about this
      // service.
      if (backup.isUnauthenticated)
        return fail('check-failed', `choose: ${backup.id} ${UNSIGNED}`, {details: {phase: 'choose'}})

      const warnings: string[] = []
      const stopwatch = new Stopwatch(
        () => timing.now(),
        (phase) => onPhase?.(`${name}: ${phase}`),
      )
      const trial: RunningTest = {
        autopilot,
        run,
        service,
        backup,
        open: () => openBackup(autopilot, service, backup),
        healthChecks: settings.monitoring.services.find((monitored) => monitored.name === name)?.checks ?? [],
        signal,
        stopwatch,
        warn(text) {
          warnings.push(text)
          onNote?.(`${name}: ${text}`)
        },
      }
      const {sandbox} = drivers.source(service)
      const tested = yield* sandbox === undefined
        ? testInFolder(trial)
        : testInSandbox(trial, sandbox).map((checks) => ({checks}))

      const {phases, seconds} = stopwatch
      const {targetMs = Infinity} = settings.restoreTests
      if (seconds * 1000 > targetMs) {
        const limit = formatDuration(targetMs / 1000)
        const message = `${name} works, but its restore took ${formatDuration(seconds)}, more than the limit of ${limit}`
        return fail('check-failed', message, {details: {phases}})
      }

      return ok({
        service: name,
        run,
        backup: backup.id,
        ...defined({place: backup.place}),
        seconds,
        phases,
        ...tested,
        ...(warnings.length > 0 && {warnings}),
      })
    }).mapErr((failed) =>
      isObstacle(failed) ? notTestable({...failed, message: NOT_TESTABLE_PREFIX + failed.message}) : failed,
    )
  }

  protected notice(result: Result<RestoreTestResult, Failure>): Notice | undefined {
    const {onFailure, onSuccess} = this.autopilot.settings.restoreTests
    if (result.isErr() && isObstacle(result.error)) return undefined
    if (result.isErr()) return onFailure ? {event: 'restore_test_failed', failure: result.error} : undefined
    const {backup, warnings = []} = result.value
    const text = [`${backup} ${testOutcome(result.value)}`, ...warnings].join('\n')
    return onSuccess ? {event: 'restore_test_success', text} : undefined
  }

  protected async work(
    run: string,
    service: ServiceSettings,
    options: RunOptions,
  ): Promise<Result<RestoreTestResult, Failure>> {
    if (options.isScheduled !== true || !isInCluster(service)) return this.test(run, service, options)
    const {autopilot} = this
    const {settings, timing} = autopilot
    const {newest} = targetStatus(autopilot, primaryTarget(settings, service), timing.now())
    const test = {delayMs: settings.restoreTests.delayMs, sizeBytes: newest?.sizeBytes}
    return (await autopilot.cluster())
      .asyncAndThen((pve) => checkJobWindow(pve, test))
      .mapErr(notTestable)
      .andThen(() => this.test(run, service, options))
  }

  private candidates(services: readonly ServiceSettings[]): (TestCandidate & {readonly service: ServiceSettings})[] {
    return services.flatMap((service) => {
      if (!service.backup || service.restoreTest === undefined) return []
      const step = this.autopilot.state.lastStep(service.name, this.kind)
      const lastTest = step && {at: timeOfRun(step.run), hasPassed: step.outcome === 'ok'}
      return {service, priority: service.restoreTest.priority, ...defined({lastTest})}
    })
  }

  private recordedTests({name}: ServiceSettings): number {
    return this.autopilot.state.countSteps(name, this.kind)
  }
}

/**
 * True if a restore test could not be carried out. Excludes unreachable hosts, because the test is simply retried in
 * that case.
 */
function isObstacle(failed: Failure): boolean {
  return isNotTestable(failed) && !isUnreachableFailure(failed)
}

/**
 * Chooses the backup for a service's nth restore test. Some tests use a backup copy instead of the original, and these
 * rotate through the copy destinations.
 */
function backupToTest(autopilot: Autopilot, service: ServiceSettings, number: number): Async<Backup> {
  return safeTry(async function* () {
    const targets = number % COPY_INTERVAL === 0 ? await testableCopies(autopilot, service) : []
    const target = targets[(number / COPY_INTERVAL) % targets.length]
    const copy = target && (await chooseBackup(autopilot, service, {from: target.destination.name}))
    if (copy?.isOk() === true) return copy
    return ok(yield* await chooseBackup(autopilot, service, {}))
  })
}

/**
 * Returns the copy destinations that can be used for restore tests. For a guest, it skips any destination from which
 * the backup would first have to be uploaded to the hypervisor.
 */
async function testableCopies({drivers, settings}: Autopilot, service: ServiceSettings): Promise<Target[]> {
  const targets = copyTargets(settings, [service])
  const {sandbox} = drivers.source(service)
  if (sandbox === undefined) return targets
  const testable: Target[] = []
  for (const target of targets) {
    const destination = await drivers.destination(target)
    if (destination.isOk() && destination.value.accepts.includes(sandbox.form)) testable.push(target)
  }

  return testable
}
