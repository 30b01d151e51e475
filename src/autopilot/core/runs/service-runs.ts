import {err, ok, type Result} from 'neverthrow'
import {defined} from '../../../domain/defined.js'
import type {FailureDetails} from '../../../domain/failure-details.js'
import {fail, failure, withDetails, type Failure} from '../../../domain/failure.js'
import {ignoreFailure} from '../../../domain/minor-failure.js'
import {homelab, joinProse, prose, type Prose} from '../../../domain/text/advice.js'
import {fanOut, type TargetResult} from '../../../services/operation/fan-out.js'
import {withCauses} from '../../problems/causes.js'
import {recovered} from '../../problems/ledger.js'
import {runSubject, type RunSubjectKind, type Subject} from '../../problems/subject.js'
import {alertAdvice, nextStep} from '../alert.js'
import type {Autopilot} from '../autopilot.js'
import {Views} from '../programs/views.js'
import {withNamesake} from '../settings/known-guest.js'
import type {GoodNewsEvent, ProblemEvent} from '../settings/notification.js'
import {isUnreachableFailure, newRunId, outcomeOf, type StepOutcome} from '../settings/run.js'
import type {ServiceSettings} from '../settings/settings.js'
import {withExport} from '../settings/target.js'
import type {RunKind, Step} from '../state/state.js'
import {causeOfStep, reportedOutage, endOutages} from './outages.js'
import type {ProgressOf, ResultOf, StepFailure} from './step-data.js'

const LOCK_POLL_MS = 1000

export interface RunOptions {
  readonly parallel: number
  /** True if the daemon started the run on schedule. The daemon retries missed steps later. */
  readonly isScheduled?: boolean
  /** ID of the run that started this one. The parent run holds the service's lock throughout. */
  readonly parent?: string
  /** If true, a step waits for another run of its target to finish, instead of failing with `locked`. */
  readonly waitsForLock?: boolean
  readonly signal: AbortSignal
  readonly onDone?: (service: string) => void
  /** Called with a description of the current phase, for the progress display. */
  readonly onPhase?: (text: string) => void
  /** Called with a message that the user should see immediately. */
  readonly onNote?: (text: Prose) => void
}

export interface RunResult<T> {
  readonly run: string
  readonly results: readonly TargetResult<T>[]
}

/**
 * The alert to send when a job has finished for one service. The service's name and any suggested fix are added later.
 */
export type Notice = FailureNotice | {readonly event: GoodNewsEvent; readonly text: Prose}

interface FailureNotice {
  readonly event: ProblemEvent
  readonly failure: Pick<Failure, 'hint' | 'message'>
}

/**
 * Base class for runs, which perform one operation on several services or nodes. A run is recorded before it starts, so
 * that it can be resumed after an interruption. Only one run at a time can work on a service or node.
 */
export abstract class Runs<Target extends {readonly name: string}, Kind extends RunKind, Options extends RunOptions> {
  constructor(protected readonly autopilot: Autopilot) {}

  protected abstract readonly kind: Kind
  /** True if steps that failed only because a host or storage was unreachable are retried later. */
  protected readonly retriesMissedSteps: boolean = false
  /**
   * If true, no alert is sent when an outage makes the job skip a service. Backups use this, because they have their
   * own alert for being overdue.
   */
  protected readonly alertsByAge: boolean = false
  /** If true, the job stops at the first service or node that fails. */
  protected readonly failFast: boolean = false

  /** True if a successful step is no evidence against the earlier failure, and so must not send an all-clear. */
  protected isStillFailing?(target: Target): boolean

  /** True if the daemon may no longer retry the missed steps of a run. */
  protected isTooLate?(run: string): boolean

  /** True if a step that has missed its turn because of a lock needs an alert now. By default, it waits silently. */
  protected reportsLock?(run: string, step: Step, isScheduled: boolean): boolean

  /** True if a failure may end by itself, so that the step is worth a retry. */
  protected isTemporary(failed: Failure): boolean {
    return isUnreachableFailure(failed)
  }

  /**
   * Performs or resumes the run's step for one service or node.
   * @param before the recorded progress of an interrupted attempt
   */
  protected abstract work(
    run: string,
    target: Target,
    options: Options,
    before: Step<Kind>,
  ): Promise<Result<ResultOf<Kind>, Failure>>

  /** Looks up the services or nodes of a recorded run by their names. */
  protected abstract targets(names: readonly string[]): Result<readonly Target[], Failure>

  protected abstract notice(
    result: Result<ResultOf<Kind>, Failure>,
    name: string,
    options?: Options,
  ): Notice | undefined

  async start(targets: readonly Target[], options: Options): Promise<RunResult<ResultOf<Kind>>> {
    return this.executeRun(this.plan(targets), targets, options)
  }

  /**
   * Records a new run and returns its ID. Call `resume` to start it.
   * @param isScheduled if true, this run replaces the pending retries of earlier runs
   */
  plan(targets: readonly Target[], isScheduled = false): string {
    const {state, timing} = this.autopilot
    const names = targets.map(({name}) => name)
    return state.transaction(() => {
      const now = timing.now()
      const run = newRunId(now, () => timing.random(), state.latestRunId(now))
      // A new scheduled run cancels the earlier jobs that are still waiting for a retry. Report each one as missed,
      // unless it has already raised an alert.
      for (const {result, service} of isScheduled ? state.closeMissed(this.kind, names, run) : []) {
        if (result?.isReported !== true) this.notifyMissed(run, service, failure('locked', String(result?.message)))
      }

      state.addRun(run, this.kind, names)
      ignoreFailure(state.lock(run, runLockName(run)), 'nobody else knows the new run yet')
      return run
    })
  }

  /**
   * Runs the unfinished steps of a run. If a step has already started a Proxmox task, it waits for that task instead of
   * starting another. Fails with `not-found` if the run or one of its services no longer exists.
   */
  async resume(run: string, options: Options): Promise<Result<RunResult<ResultOf<Kind>>, Failure>> {
    const steps = this.autopilot.state.steps(run)
    if (steps.length === 0) {
      return fail('not-found', `run "${run}" not found`, {hint: prose`To list runs: ${homelab`autopilot runs`}`})
    }

    const expired = options.isScheduled === true && this.isTooLate?.(run) ? missedIn(steps) : []
    const open = steps.filter((step) => isOpen(step) && !expired.includes(step)).map(({service}) => service)
    const targets = this.targets(open)
    return targets.isErr() ? err(targets.error) : ok(await this.executeRun(run, targets.value, options))
  }

  /** Saves how far a step has got, so that `work` can continue there after an interruption. */
  protected saveProgress(run: string, name: string, progress: ProgressOf<Kind>): void {
    this.autopilot.state.setProgress(run, name, progress)
  }

  /** Returns the outcome to record for a failed step. `resume` repeats steps whose outcome is `unknown`. */
  protected outcomeOf({kind}: Failure): StepOutcome {
    return outcomeOf(kind)
  }

  protected interrupted(name: string, _failed: Failure): Failure {
    return failure('interrupted', `the ${this.kind} of ${name} was interrupted`)
  }

  protected async executeRun(
    run: string,
    targets: readonly Target[],
    options: Options,
  ): Promise<RunResult<ResultOf<Kind>>> {
    const {state} = this.autopilot
    ignoreFailure(state.lock(run, runLockName(run)), 'this only marks the run as active; each step takes its own lock')
    const results = await fanOut(
      targets,
      ({name}) => name,
      async (target) => {
        const result = await this.step(run, target, options)
        options.onDone?.(target.name)
        return result
      },
      {...options, failFast: this.failFast},
    )
    state.transaction(() => {
      const steps = state.steps(run)
      this.reportMissed(run, steps, options.isScheduled === true)
      endOutages(this.autopilot, this.kind, steps)
      if (steps.every((step) => !isOpen(step))) state.endRun(run)

      state.unlock(run, runLockName(run))
    })
    return {run, results}
  }

  /**
   * Changes the recorded results of a run's successful steps.
   * @param update returns the new result, or undefined to leave it unchanged
   */
  protected amend(
    run: string,
    results: readonly TargetResult<ResultOf<Kind>>[],
    update: (value: ResultOf<Kind>, name: string) => ResultOf<Kind> | undefined,
  ): TargetResult<ResultOf<Kind>>[] {
    return results.map((result) => {
      const value = result.ok ? update(result.value, result.target) : undefined
      if (value === undefined) return result

      this.autopilot.state.setProgress(run, result.target, value)
      return {target: result.target, ok: true, value}
    })
  }

  /** Reports one problem per cause for the steps that were missed because a host or storage was unreachable. */
  private reportMissed(run: string, steps: readonly Step[], isScheduled: boolean): void {
    if (missedIn(steps).length === 0) return

    const retry = nextStep('To retry', homelab`autopilot resume ${run}`)
    const willRetry = isScheduled && !this.isTooLate?.(run)
    const limit = this.kind === 'update' ? 'the update window ends' : 'the next scheduled run'
    const causes = new Map<string, Step[]>()
    for (const step of missedIn(steps)) {
      const {isReported, kind, message} = step.result ?? {}
      const cause = reportedOutage(step)?.subject.name ?? String(message)
      const needsAlert = kind !== 'locked' || this.reportsLock?.(run, step, isScheduled)
      if (isReported !== true && needsAlert) causes.set(cause, [...(causes.get(cause) ?? []), step])
    }

    for (const missed of causes.values()) {
      const names = missed.map(({service}) => service)
      const {hint = '', message = ''} = missed[0]?.result ?? {}
      const outage = missed[0] && reportedOutage(missed[0])
      if (outage !== undefined) {
        const outlook = willRetry ? ` The autopilot retries them automatically until ${limit}.` : ''
        const impact = `Missed ${this.kind}s: ${names.join(', ')}.${outlook}`
        const report = {...outage, impact, missed: {kind: this.kind, steps: names}, causes: [outage.subject]}
        this.autopilot.ledger.report(
          [],
          [withCauses(this.autopilot, willRetry ? report : {...report, nextStep: retry})],
        )
      } else {
        const next = willRetry ? `The autopilot keeps retrying until ${limit}` : retry
        // Use the same alert text for every service, so that their notifications are merged into one.
        const failed = failure('unreachable', String(message), {hint: joinProse([hint, next].filter(Boolean), '\n')})
        for (const name of names) this.notifyMissed(run, name, failed)
      }

      for (const {result, service} of missed) {
        this.autopilot.state.setProgress(run, service, {...result, isReported: true})
      }
    }
  }

  private notifyMissed(run: string, name: string, failed: Failure): void {
    // A stale lock or a hung share does not end by itself, so its alert cannot wait.
    const {lockedVmid, reason} = this.autopilot.state.step(run, name)?.result ?? {}
    const isLasting = lockedVmid !== undefined || reason === 'node-stalled'
    const notice = this.alertsByAge && !isLasting ? undefined : this.notice(err(failed), name)
    if (notice !== undefined && 'failure' in notice) this.reportFailure(run, name, notice)
  }

  private subjectOf(name: string): Subject | undefined {
    const kind = SUBJECT_KINDS[this.kind]
    return kind && runSubject(this.autopilot.settings, kind, name)
  }

  private reportFailure(run: string, name: string, {event, failure: {hint = '', message}}: FailureNotice): void {
    const {ledger, outbox, state} = this.autopilot
    const subject = this.subjectOf(name)
    if (subject === undefined) return

    const {explanations, step} = alertAdvice(hint)
    const text = [message, ...explanations].join('\n')
    const next = step ?? nextStep('To see more', homelab`autopilot runs ${run}`)
    // The service has passed its checks on the old version, so nothing is wrong now.
    if (event === 'rollback_executed') {
      ledger.report([subject], [], {text: 'the service was rolled back'})
      return outbox.announce({event, name, body: text, nextStep: next})
    }

    const cause = causeOfStep(this.autopilot, state.step(run, name))
    ledger.report([], [withCauses(this.autopilot, {subject, code: event, text, nextStep: next, isNew: true, ...cause})])
  }

  private reportSuccess(target: Target, notice: Exclude<Notice, FailureNotice> | undefined): void {
    const {ledger, outbox} = this.autopilot
    const {name} = target
    const kind = SUBJECT_KINDS[this.kind]
    const scope = kind === undefined ? [] : [{kind, key: name}]
    if (scope.some((subject) => ledger.find(subject)) && this.isStillFailing?.(target)) return

    const [ended] = ledger.report(scope, [], notice ?? recovered(`the last ${this.kind} succeeded`))
    if (notice !== undefined) outbox.announce({event: notice.event, name, body: notice.text}, ended)
  }

  private async step(run: string, target: Target, options: Options): Promise<Result<ResultOf<Kind>, Failure>> {
    const {state, timing} = this.autopilot
    const {name} = target
    let started = state.startStep(run, name, options.parent)
    if (started.isErr() && options.waitsForLock === true) {
      options.onPhase?.(`${name}: waiting for run ${String(started.error.details?.run)}`)
      while (started.isErr()) {
        await timing.sleep(LOCK_POLL_MS, options.signal)
        if (options.signal.aborted) return err(this.interrupted(name, started.error))

        started = state.startStep(run, name, options.parent)
      }
    }

    if (started.isErr()) {
      const {details, kind, message} = started.error
      const isMissed = this.retriesMissedSteps && options.isScheduled === true
      const isNew = state.step(run, name)?.state === 'planned'
      // Record that the step could not start, with two exceptions. A partly finished step must stay resumable. And if
      // another process is executing this same run, that process records the result.
      if (isNew && details?.run !== run) state.endStep(run, name, isMissed ? 'missed' : 'failed', {message, kind})
      return err(started.error)
    }

    // `plan` recorded this run with `this.kind`, so the step holds the data of that kind.
    const before = started.value
    if (before.outcome === 'ok') {
      state.endStep(run, name, 'ok', before.result ?? {})
      return ok(before.result as ResultOf<Kind>)
    }

    // A newer run has replaced this step and marked it as failed, so do not resume it.
    if (before.outcome === 'failed') {
      state.endStep(run, name, 'failed', before.result ?? {})
      return fail('conflict', `a later run has taken over the ${this.kind} of ${name}`)
    }

    let last = ''
    const onPhase = (text: string): void => {
      if (text === last) return

      last = text
      state.addPhase(run, name, text.replace(/^[^:]+: /, ''))
      options.onPhase?.(text)
    }

    const worked = await this.work(run, target, {...options, onPhase}, before as Step<Kind>)
    await this.autopilot.part(Views).close(name)

    const result = worked.mapErr((failed) =>
      options.signal.aborted ? this.interrupted(name, failed) : withNamesake(failed, state.guests(), name),
    )
    const notice = this.notice(result, name, options)
    let outcome: StepOutcome = 'ok'
    state.transaction(() => {
      if (result.isOk()) {
        state.endStep(run, name, 'ok', result.value)
        state.closeMissed(this.kind, [name], run)
      } else {
        const {kind} = result.error
        // Keep the recorded progress, so that an interrupted step can be resumed.
        const progress = state.step(run, name)?.result
        // If a host was unreachable, retry the step later, but only if its work had not begun. An automatic retry
        // cannot resume half-finished work.
        const isMissed = this.retriesMissedSteps && this.isTemporary(result.error) && progress?.phase === undefined
        outcome = isMissed ? 'missed' : this.outcomeOf(result.error)
        state.endStep(run, name, outcome, withFailure(progress, result.error))
        if (isMissed || kind === 'interrupted' || kind === 'terminated') return
      }

      if (notice !== undefined && 'failure' in notice) this.reportFailure(run, name, notice)
      else if (result.isOk()) this.reportSuccess(target, notice)
    })
    return result.mapErr((failed) => withDetails(failed, {run, outcome}))
  }
}

export abstract class ServiceRuns<Kind extends RunKind, Options extends RunOptions> extends Runs<
  ServiceSettings,
  Kind,
  Options
> {
  protected targets(names: readonly string[]): Result<readonly ServiceSettings[], Failure> {
    const {file} = this.autopilot.settings
    const services = withExport(this.autopilot.settings)
    const gone = names.find((name) => !services.some((service) => service.name === name))
    return gone === undefined
      ? ok(services.filter(({name}) => names.includes(name)))
      : fail('not-found', `this run includes the service ${gone}, which is not in ${file}`, {
          hint: 'Add the service to the config file again, or start a new run',
        })
  }
}

/** Returns the message of a failure together with its hint. */
export function failureText({hint, message}: Failure): Prose {
  return hint === undefined ? message : prose`${message}\n${hint}`
}

/** Adds a failure to the progress of a step, and removes the fields of an earlier attempt's failure. */
function withFailure(
  progress: Omit<StepFailure, 'message'> | undefined,
  {details = {}, hint, kind, message}: Failure,
): StepFailure {
  const text = (key: keyof FailureDetails): string | undefined =>
    typeof details[key] === 'string' ? details[key] : undefined
  const cause = {reason: details.reason, node: details.node, storage: details.storage, dependency: text('dependency')}
  const mayBeStale = kind === 'locked' && details.heldBy === undefined
  const lockedVmid = mayBeStale ? details.vmid : undefined
  return defined({
    ...progress,
    kind,
    message,
    hint,
    ...cause,
    dockerHost: text('dockerHost'),
    backup: text('backup'),
    place: text('place'),
    testedRun: text('testedRun'),
    lockedVmid,
    details: details.verdict && {verdict: details.verdict, obstacle: details.obstacle},
  })
}

/** True if a job step is unfinished, or has to be repeated. */
export function isOpen({outcome, state}: Step): boolean {
  return state !== 'done' || outcome === 'unknown' || outcome === 'missed'
}

function missedIn(steps: readonly Step[]): Step[] {
  return steps.filter(({outcome}) => outcome === 'missed')
}

/** The kind of subject under which the ledger records the failures of each kind of run. */
const SUBJECT_KINDS: Readonly<Partial<Record<RunKind, RunSubjectKind>>> = {
  backup: 'backup',
  copy: 'backup',
  drill: 'restore-test',
  'restore-test': 'restore-test',
  rollback: 'update',
  update: 'update',
  upgrade: 'update',
}

/** Name of the lock that shows that a process is working on a run. */
export function runLockName(run: string): string {
  return `run ${run}`
}
