import {err, ResultAsync, type Result} from 'neverthrow'
import {defined} from '../../../domain/defined.js'
import {fail, failure, withDetails, type Failure} from '../../../domain/failure.js'
import {warnOnFailure} from '../../../domain/minor-failure.js'
import type {BackupTest} from '../../../domain/restore-test/result.js'
import {prose, type Prose} from '../../../domain/text/advice.js'
import {formatDuration} from '../../../domain/time/duration.js'
import {clearRefutedDamage} from '../../backup/archive-damage.js'
import {UNSIGNED} from '../../backup/catalog/selection.js'
import {notTestable, secondsOf, verdictOfFailure} from '../../backup/catalog/test-outcome.js'
import {knownBackups, openBackup, targetOf} from '../../backup/lookup.js'
import type {Autopilot} from '../../core/autopilot.js'
import type {ReadFailure} from '../../core/drivers/payload.js'
import type {TestOverrides} from '../../core/drivers/restorer.js'
import type {RunOptions} from '../../core/runs/definition.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import type {Backup} from '../../core/state/catalog-records.js'
import {confined} from '../../platforms/files/confinement/confinement.js'
import {namedChecks, proofOf, remarksOf, unstartedTest} from './cluster-guests.js'
import {testInFolder} from './files.js'
import {testInSandbox} from './guests.js'
import {backupToTest, copyToTest} from './subject.js'
import {inPhase, Stopwatch, type TestProof, type TestPhase, type RunningTest} from './trial.js'

export interface RestoreTestResult extends TestProof {
  readonly service: string
  readonly result: 'booted' | 'restored'
  readonly run: string
  readonly backup: string
  /** The destination that stores the tested backup. Set only if the restore test used a backup copy. */
  readonly place?: string
  /** Seconds from the start of the restore until all checks passed. */
  readonly seconds: number
  /** Seconds that each phase took. */
  readonly phases: Readonly<Partial<Record<TestPhase, number>>>
  readonly warnings?: readonly Prose[]
}

export type TestPreview = Pick<RestoreTestResult, 'backup' | 'place' | 'service'>

export interface TestRunOptions extends RunOptions {
  readonly overrides?: TestOverrides
  /** The name of the destination whose copies are tested. */
  readonly from?: string | undefined
}

type TestOptions = Pick<TestRunOptions, 'from' | 'isScheduled' | 'onNote' | 'onPhase' | 'overrides' | 'signal'>

/** Describes the result of a passed restore test, such as `booted in 33s`. */
export function testOutcome(
  test: Pick<RestoreTestResult, 'partial' | 'result' | 'seconds'>,
  {includesDuration = true} = {},
): string {
  const outcome = includesDuration ? `${test.result} in ${formatDuration(test.seconds)}` : test.result
  return [outcome, testLimitation(test)].filter(Boolean).join(': ')
}

/**
 * Returns a caveat for a restore test that passed but tested the service only partly. Returns undefined for a full
 * test.
 */
export function testLimitation({partial}: Pick<RestoreTestResult, 'partial'>): string | undefined {
  return partial ? 'files intact, service only partly tested' : undefined
}

/** Returns the backup or copy that the next test of a service will restore. Fails with `not-found` if there is none. */
export function previewTest(
  autopilot: Autopilot,
  service: ServiceSettings,
  from?: string,
): ResultAsync<TestPreview, Failure> {
  // The sequence number of a restore test decides whether it uses the primary backup or a copy. Pass the number that
  // the next test will have.
  const {onWarning} = autopilot.installation
  const backup =
    from === undefined
      ? backupToTest(autopilot, service, recordedTests(autopilot, service) + 1, onWarning)
      : copyToTest(autopilot, service, from, onWarning)
  return backup.map(({id, place}) => ({service: service.name, backup: id, ...defined({place})}))
}

/** Runs a restore test on the newest backup of a service. Recovery drills also use this function. */
export function testRestore(
  autopilot: Autopilot,
  run: string,
  service: ServiceSettings,
  options: TestOptions,
): ResultAsync<RestoreTestResult, Failure> {
  return new ResultAsync(chooseAndTest(autopilot, run, service, options)).mapErr((failed) => {
    const verdict = verdictOfFailure(failed)
    if (verdict === 'failed') return failed

    const labeled = {...failed, message: `${verdict}: ${failed.message}`}
    return notTestable(withDetails(labeled, {verdict, obstacle: failed.message}))
  })
}

async function chooseAndTest(
  autopilot: Autopilot,
  run: string,
  service: ServiceSettings,
  {from, isScheduled = false, onNote, onPhase, overrides, signal}: TestOptions,
): Promise<Result<RestoreTestResult, Failure>> {
  const {drivers, settings, timing} = autopilot
  const {name} = service
  const {sandbox, tester} = drivers.source(service)
  const warnings: Prose[] = []
  const warn = (text: Prose): void => {
    warnings.push(text)
    onNote?.(prose`${name}: ${text}`)
  }

  const record = (test: BackupTest | undefined): void => {
    const problem = test && !signal.aborted ? autopilot.testRecord?.add(test) : undefined
    if (problem !== undefined) warn(problem)
  }

  const unstarted = (failed: Failure, backup?: Backup): Result<never, Failure> => {
    if (tester !== undefined) record(unstartedTest(autopilot, service, backup, failed))
    return err(failed)
  }

  const chosen = await (from === undefined
    ? backupToTest(autopilot, service, recordedTests(autopilot, service), warn)
    : copyToTest(autopilot, service, from, warn))
  if (chosen.isErr()) return unstarted(notTestable(withDetails(chosen.error, {phase: 'choose'})))

  const backup = chosen.value
  // Do not test an unsigned backup. Anyone may have written it, so a passed test would prove nothing about this
  // service.
  if (backup.isUnauthenticated) {
    return unstarted(inPhase('choose', failure('check-failed', `${backup.id} ${UNSIGNED}`)), backup)
  }

  // Delete any test guest left over from an interrupted attempt of this run. It cannot be in use, because a run tests
  // one service at a time.
  const leftovers = await (tester ?? sandbox)?.list((owner) => owner === run).unwrapOr([])
  for (const leftover of leftovers ?? []) {
    warnOnFailure(await leftover.delete(), `delete an earlier test guest of ${name}`, autopilot.installation)
  }

  const stopwatch = new Stopwatch(
    () => timing.now(),
    (phase) => onPhase?.(`${name}: ${phase}`),
  )
  const trial: RunningTest = {
    autopilot: confined(autopilot, service),
    run,
    service,
    backup,
    open: () => openBackup(autopilot, service, backup),
    healthChecks: settings.monitoring.services.find((monitored) => monitored.name === name)?.checks ?? [],
    isScheduled,
    signal,
    stopwatch,
    warn,
  }
  let proof: Result<TestProof, Failure>
  if (tester === undefined) {
    proof = await (sandbox ? testInSandbox(trial, sandbox).map((checks) => ({checks})) : testInFolder(trial))
    const tooSlow = whyTooSlow(autopilot, service, stopwatch.seconds)
    if (proof.isOk() && tooSlow !== undefined) return fail('check-failed', tooSlow)
  } else {
    onPhase?.(`${name}: restore`)
    const tested = await tester.test({...trial, checks: namedChecks(trial), overrides})
    if (tested.isErr()) return unstarted(tested.error, backup)

    const tooSlow =
      tested.value.result === 'booted' ? whyTooSlow(autopilot, service, secondsOf(tested.value)) : undefined
    const test: BackupTest = tooSlow === undefined ? tested.value : {...tested.value, result: 'failed', reason: tooSlow}
    record(test)
    clearRefutedDamage(autopilot, service)
    for (const text of remarksOf(test)) warn(text)

    Object.assign(stopwatch.phases, defined({restore: test.restoreSeconds, boot: test.bootSeconds}))
    proof = proofOf(test)
  }

  const subject = {backup: backup.id, ...defined({place: backup.place})}
  if (proof.isErr()) {
    return err(withDetails(proof.error, {...subject, ...reachOf(autopilot, service, backup, proof.error)}))
  }

  return proof.map((passed) => ({
    service: name,
    result: (tester ?? sandbox) ? 'booted' : 'restored',
    run,
    ...subject,
    seconds: stopwatch.seconds,
    phases: stopwatch.phases,
    ...passed,
    ...(warnings.length > 0 && {warnings}),
  }))
}

/** Says whether a failure concerns only the tested destination's data, or all copies of the backup. */
function reachOf(
  autopilot: Autopilot,
  service: ServiceSettings,
  backup: Backup,
  failed: ReadFailure,
): {testedRun?: string} {
  const known = knownBackups(autopilot, targetOf(autopilot, service, backup))
  const isDamaged = known.some(({id, state}) => id === backup.id && state === 'damaged')
  return failed.isUnreadable || isDamaged ? {} : {testedRun: backup.run}
}

/** Returns the reason why a test fails that took longer than the config file allows. */
function whyTooSlow({settings}: Autopilot, {name}: ServiceSettings, seconds = 0): string | undefined {
  const {targetMs = Infinity} = settings.restoreTests
  if (seconds * 1000 <= targetMs) return undefined

  const limit = formatDuration(targetMs / 1000)
  return `${name} works, but its restore took ${formatDuration(seconds)}, more than the limit of ${limit}`
}

function recordedTests({state}: Autopilot, {name}: ServiceSettings): number {
  return state.countSteps(name, 'restore-test')
}
