import {ok, type Result, type ResultAsync} from 'neverthrow'
import {compact} from '../domain/compact.js'
import {defined} from '../domain/defined.js'
import {EXIT_CODES, type Failure} from '../domain/failure.js'
import {nativeScript, type NativeLine} from '../domain/guest/native-command.js'
import type {TaskReport} from '../domain/task/task.js'
import {homelab, joinProse, prose, type Prose} from '../domain/text/advice.js'
import {formatDuration} from '../domain/time/duration.js'
import {withWorkLog} from '../repositories/work-log.js'
import {fanOut, successfulValues, targetResult, type TargetResult} from '../services/operation/fan-out.js'
import type {ApplyOptions, Plan, TaskResult} from '../services/operation/plan.js'
import type {BaseCommand} from './base-command.js'
import type {
  confirmFlags,
  dryRunFlag,
  ifExistsFlag,
  nativeFlag,
  parallelFlags,
  waitFlags,
  warningsFlag,
} from './flags.js'
import type {FlagValues} from './list-command.js'
import {failedText, summarizeResults, showResults, type Results} from './output/results.js'
import {withWorkDone} from './work-done.js'

/** Flags that commands for changes have in common; each declares those that make sense for it. */
export type ChangeFlags = Partial<
  FlagValues<
    typeof confirmFlags &
      typeof dryRunFlag &
      typeof ifExistsFlag &
      typeof nativeFlag &
      typeof parallelFlags &
      typeof waitFlags &
      typeof warningsFlag
  >
>

/** Output of `--dry-run` for one target. */
export type Preview<P> = P & {readonly dryRun: true}

/** Output of `--print-native`. */
export interface NativeScript {
  readonly commands: readonly NativeLine[]
}

/** The JSON output of a change, for one target or several. `P` is the content of a plan, and `D` its result. */
export type ChangeOutput<P, D> = D | NativeScript | Preview<P> | Results<D> | Results<Preview<P>>

/** A target with its plan, or with the reason why it will not be changed. */
export interface PlannedTarget<T, P extends object, D extends TaskResult> {
  readonly target: T
  readonly plan: Result<Plan<P, D>, Failure>
  /** Describes the change, or why it is refused. */
  readonly text: Prose
}

/** Targets that are changed at the same time. */
export interface ChangeStage<T, D> {
  readonly targets: readonly T[]
  /** Title for the user: `startup order 2`. */
  readonly title?: string
  /** How long to wait before the next stage, in ms. */
  pauseMs?(done: readonly D[]): number
}

/** Several targets of the same change. */
export interface ChangeTargets<T, P extends object, D extends TaskResult> {
  readonly targets: readonly T[]
  nameOf(target: T): string
  plan(target: T): Promise<Result<Plan<P, D>, Failure>> | ResultAsync<Plan<P, D>, Failure>
  /** Print a list of results even for a single target. */
  readonly several: boolean
  /** Fields that identify the target in a preview. */
  about?(target: T): object
  /** Checks all plans before anything is shown or changed; can end the command. */
  review?(planned: readonly PlannedTarget<T, P, D>[]): Promise<void>
  /** Groups of targets that are changed at the same time, in their order. Default: one group. */
  stages?(): Promise<readonly ChangeStage<T, D>[]>
  /** Targets with the same queue are changed one after the other. */
  queueOf?(target: T): string
}

/** Texts that describe a change to the user. */
export interface ChangeText<P extends object, D extends TaskResult, T = unknown> {
  planned(preview: P, target: T): Prose
  /** Describes why a target is refused. Default: the error. */
  refused?(failed: Failure, target: T): Prose
  /** @param seconds from the start of the command until this target was done */
  done(result: D, seconds: number): Prose
  /** A command that shows the result. It is suggested if a read fails after a write. */
  check?(preview: P, target: T): Prose
  /** Shown while the change is made: `download debian-13.iso`. */
  readonly progress?: string
  /** A log gets this line when the work on one of several targets begins, and the result as soon as it ends. */
  begun?(target: T): string
  /** Question before the change is made: `Delete this file?`, or a function that asks. */
  readonly question?: string | ((planned: readonly PlannedTarget<T, P, D>[]) => Promise<void>)
  /** The name that the user has to type to confirm; absent for yes or no. */
  readonly answer?: string
  /** The field that `-o name` prints, if it is not the name. */
  readonly nameKey?: string
  /** Converts each of several results to its row for `-o csv`, `-o name` and similar formats. */
  readonly row?: ((result: object) => object) | undefined
  /** Problems that remain although the change was made. They are printed as warnings, and the exit code is 9. */
  problems?(result: D): readonly Prose[]
  /** The last line about several targets. */
  summary?(results: Results<D>, started: number): Prose
}

/** Makes one change: shows a preview, asks for confirmation if data is lost, and reports the result. */
export async function runChange<P extends object, D extends TaskResult>(
  command: BaseCommand,
  plan: Plan<P, D>,
  flags: ChangeFlags,
  text: ChangeText<NoInfer<P>, NoInfer<D>>,
): Promise<D | NativeScript | Preview<P>> {
  return (await runChanges(
    command,
    plannedTogether([plan], () => '', false),
    flags,
    text,
  )) as D | Preview<P>
}

/**
 * Makes the same change to several targets, a few at a time.
 * If one of them is refused, the others are still changed. With `--fail-fast`, none is.
 */
export async function runChanges<T, P extends object, D extends TaskResult>(
  command: BaseCommand,
  change: ChangeTargets<T, P, D>,
  flags: ChangeFlags,
  text: ChangeText<NoInfer<P>, NoInfer<D>, NoInfer<T>>,
): Promise<ChangeOutput<P, D>> {
  return new Change(command, change, flags, text).run()
}

/** Passes existing plans to `runChanges`. */
export function plannedTogether<P extends object, D extends TaskResult>(
  plans: readonly Plan<P, D>[],
  nameOf: (preview: P) => string,
  several: boolean,
): ChangeTargets<Plan<P, D>, P, D> {
  return {targets: plans, nameOf: ({preview}) => nameOf(preview), plan: async (plan) => ok(plan), several}
}

class Change<T, P extends object, D extends TaskResult> {
  readonly #planned = new Map<T, PlannedTarget<T, P, D>>()
  readonly #results = new Map<T, TargetResult<D>>()
  private readonly seconds = new Map<D, number>()
  /** The results that are on stdout already. */
  private readonly printed = new Set<D>()
  /** The warnings that were printed, by their text. */
  private readonly warned = new Map<string, Promise<void>>()

  constructor(
    private readonly command: BaseCommand,
    private readonly change: ChangeTargets<T, P, D>,
    private readonly flags: ChangeFlags,
    private readonly text: ChangeText<P, D, T>,
  ) {}

  async run(): Promise<ChangeOutput<P, D>> {
    const {change, command, flags, text} = this
    const [only] = change.several ? [] : change.targets
    const mustAsk = text.question !== undefined && !flags.yes
    const showsPlans = flags['dry-run'] || flags['print-native'] || mustAsk

    // If nothing needs the plans first, each target is planned just before it is changed.
    const needsPlans = showsPlans || flags['fail-fast'] === true || change.review !== undefined || only !== undefined
    if (!needsPlans) return this.applyToAll()

    const planned = await this.planAll()
    if (flags['fail-fast'] && planned.some(({plan}) => plan.isErr())) {
      if (!flags['dry-run']) return this.refuseAll(planned)

      command.note('with --fail-fast, nothing would be changed')
    }

    const plans = compact(planned.map(({plan}) => plan.unwrapOr(undefined)))
    if (flags['print-native']) return showNative(command, plans)

    for (const {plan} of planned) await this.warn(plan)
    if (flags['dry-run']) return this.preview()

    if (mustAsk && plans.some(({changes}) => changes)) await this.ask(planned)
    return only === undefined ? this.applyToAll() : this.applyToOne(only)
  }

  /** Plans and reviews all targets. Ends the command if its only target is refused. */
  private async planAll(): Promise<PlannedTarget<T, P, D>[]> {
    const {change, command} = this
    await this.fanOut(change.targets, (target) => this.plan(target))
    const planned = this.plannedAmong(change.targets)

    await change.review?.(planned)
    if (!change.several) {
      for (const {plan} of planned) command.unwrap(plan)
    }

    return planned
  }

  /** Reports the targets that are refused. The others count as skipped. */
  private async refuseAll(planned: readonly PlannedTarget<T, P, D>[]): Promise<Results<D>> {
    for (const {plan, target} of planned) {
      if (plan.isErr()) this.#results.set(target, {target: this.change.nameOf(target), ok: false, error: plan.error})
    }

    this.command.note('nothing was changed, because of --fail-fast')
    return this.report(await this.collectResults())
  }

  private plannedAmong(targets: readonly T[]): PlannedTarget<T, P, D>[] {
    return compact(targets.map((target) => this.#planned.get(target)))
  }

  private async plan(target: T): Promise<Result<Plan<P, D>, Failure>> {
    const {change, text} = this
    const {hints} = this.command
    const plan = (await change.plan(target)).mapErr((failed) => hints.inFields(failed))
    const shown = plan.match(
      ({preview}) => text.planned(preview, target),
      (error) => text.refused?.(error, target) ?? failedText({target: change.nameOf(target), error}),
    )
    this.#planned.set(target, {target, plan, text: shown})
    return plan
  }

  private async warn(plan: Result<Plan<P, D>, Failure>): Promise<void> {
    for (const warning of plan.isOk() ? plan.value.warnings : []) {
      await this.warned.getOrInsertComputed(String(warning), () => this.command.warning(warning))
    }
  }

  private async ask(planned: readonly PlannedTarget<T, P, D>[]): Promise<void> {
    const {answer, question = ''} = this.text
    if (typeof question === 'function') return question(planned)

    for (const {text} of planned) this.command.note(text)

    await confirm(this.command, question, this.flags, answer)
  }

  /** Prints the changes in the order in which they would be made. */
  private async preview(): Promise<Preview<P> | Results<Preview<P>>> {
    const {change, command, text} = this
    const stages = await this.stages()
    const isStaged = stages.length > 1
    const lines: Prose[] = []
    const previews: TargetResult<Preview<P>>[] = []
    for (const [index, {targets, title}] of stages.entries()) {
      if (isStaged && title !== undefined) lines.push(`${title}:`)

      for (const {plan, target, text: shown} of this.plannedAmong(targets)) {
        const turn = isStaged && {stage: index + 1}
        const preview = plan.map((value) => ({
          dryRun: true as const,
          ...change.about?.(target),
          ...turn,
          ...value.preview,
        }))
        previews.push(targetResult(change.nameOf(target), preview))
        lines.push(shown)
      }
    }

    const view = {text: joinProse(lines, '\n'), ...defined({nameKey: text.nameKey})}
    if (change.several) return showResults(command, previews, change.targets.length, view, {row: text.row})

    const [only] = successfulValues(previews)
    // Only an interruption leaves a single target without a plan.
    return command.present(only ?? ({} as Preview<P>), view)
  }

  private async stages(): Promise<readonly ChangeStage<T, D>[]> {
    return (await this.change.stages?.()) ?? [{targets: this.change.targets}]
  }

  private async planAndApply(target: T): Promise<Result<D, Failure>> {
    const known = this.#planned.get(target)?.plan
    const plan = known ?? (await this.plan(target))
    if (known === undefined) await this.warn(plan)

    const {change, command, flags, text} = this
    const isWork = plan.isOk() && plan.value.changes && flags.wait !== false
    const begun = isWork && change.several && command.progress.isLog ? text.begun?.(target) : undefined
    if (begun !== undefined) command.note(begun)

    const result = await plan.asyncAndThen((value) => this.apply(value, target))
    if (result.isOk()) this.seconds.set(result.value, command.elapsedSeconds)
    if (begun !== undefined) this.logEnd(result, target)
    return result
  }

  /** A result in text is printed only here, so that a log with both streams has it once. */
  private logEnd(result: Result<D, Failure>, target: T): void {
    const {change, command} = this
    if (result.isErr()) return command.note(`${change.nameOf(target)}: failed`)
    if (command.format !== 'table') return command.note(this.doneText(result.value))

    command.line(this.doneText(result.value))
    this.printed.add(result.value)
  }

  private apply(plan: Plan<P, D>, target: T): ResultAsync<D, Failure> {
    const {command, flags, text} = this
    return withWorkLog((log) => {
      command.workLogs.push(log)
      return plan
        .apply(applyOptions(command, flags))
        .mapErr((failed) => withWorkDone(failed, log, text.check?.(plan.preview, target)))
    })
  }

  private doneText(done: D): Prose {
    return this.text.done(done, this.seconds.get(done) ?? 0)
  }

  private async applyToOne(target: T): Promise<D> {
    const {command, flags, text} = this
    const changes = this.#planned.get(target)?.plan.map((plan) => plan.changes)
    if (changes?.unwrapOr(false) === true && text.progress !== undefined) command.progress.start(text.progress)

    const done = await command.unwrap(this.planAndApply(target))
    command.progress.stop()

    command.checkWarnings(flags, taskReports([done]), done)
    await this.reportProblems([done])
    return command.present(done, {
      text: this.output([this.doneText(done)], [done]),
      ...defined({nameKey: text.nameKey}),
    })
  }

  /** The text for stdout. With `--no-wait` it has only task IDs, for `task wait $(…)`, and other lines go to stderr. */
  private output(lines: readonly Prose[], done: readonly D[]): Prose {
    if (this.flags.wait !== false) return joinProse(lines, '\n')

    const upids = compact(done.map(({upid}) => upid))
    for (const line of lines) if (!upids.includes(String(line))) this.command.remark(line)
    return upids.join('\n')
  }

  private async applyToAll(): Promise<Results<D>> {
    const {change, command, flags, text} = this
    if (text.progress !== undefined && change.targets.length > 0) command.progress.start(this.progressText())

    const stages = await this.stages()
    for (const [index, stage] of stages.entries()) {
      if (stages.length > 1 && stage.title !== undefined) command.detail(`${stage.title}: ${stage.targets.length}`)

      const results = await this.fanOut(stage.targets, (target) => this.applyAndRecord(target), flags['fail-fast'])
      const hasFailed = results.some((result) => !result.ok)
      if (command.signal.aborted || (flags['fail-fast'] && hasFailed)) break

      if (index + 1 < stages.length) await this.pauseAfter(stage, results)
    }

    return this.report(await this.collectResults())
  }

  private async applyAndRecord(target: T): Promise<Result<D, Failure>> {
    const {change, command, text} = this
    const result = await this.planAndApply(target)

    this.#results.set(target, targetResult(change.nameOf(target), result))
    if (text.progress !== undefined) {
      command.progress.update(this.progressText(), this.#results.size / change.targets.length)
    }

    return result
  }

  private progressText(): string {
    return `${this.text.progress}: ${this.#results.size} of ${this.change.targets.length}`
  }

  private async pauseAfter(stage: ChangeStage<T, D>, results: readonly TargetResult<D>[]): Promise<void> {
    const {command} = this
    const pauseMs = stage.pauseMs?.(successfulValues(results)) ?? 0
    if (pauseMs > 0) {
      command.detail(`waiting ${formatDuration(pauseMs / 1000)} before the next guests`)
      const {clock} = await command.pve()
      await clock.sleep(pauseMs, command.signal)
    }
  }

  /** Returns the results in the order of the targets, with complete hints for the failures. */
  private collectResults(): Promise<TargetResult<D>[]> {
    const {change, command} = this
    const results = compact(change.targets.map((target) => this.#results.get(target)))
    return Promise.all(
      results.map(async (result) =>
        result.ok ? result : {...result, error: command.hints.inFields(await command.withGrant(result.error))},
      ),
    )
  }

  /** Prints the result for each target. After Ctrl-C this includes running tasks, and the exit code is that of an interruption. */
  private async report(results: readonly TargetResult<D>[]): Promise<Results<D>> {
    const {change, command, flags, text} = this
    const requested = change.targets.length
    const document = summarizeResults(results, requested)
    const done = successfulValues(results)
    const detached = flags.wait === false ? detachedTasks(done) : []
    command.progress.stop()

    const {running, stopped} = command.interruption
    if (stopped === 'interrupted' || stopped === 'terminated') {
      const upids = new Set([...tasksInFailures(results), ...running])
      this.suggestWaiting(`${stopped}; to wait for the running tasks`, [...upids])
    } else {
      if (stopped === undefined) this.suggestWaiting('to wait for these tasks', detached)

      command.checkWarnings(flags, taskReports(done), document)
    }

    const unprinted = results.filter((result) => !result.ok || !this.printed.has(result.value))
    const lines = unprinted.map((result) => (result.ok ? this.doneText(result.value) : failedText(result)))
    const summary = text.summary?.(document, detached.length)
    const view = {
      text: requested === 0 ? '' : this.output(compact([...lines, summary]), done),
      ...defined({nameKey: text.nameKey}),
    }
    const shown = showResults(command, results, requested, view, {row: text.row})

    // With `--no-wait`, the text has already gone to stderr.
    if (flags.wait === false && command.format === 'table') command.repeatOnStderr([])

    await this.reportProblems(done)
    return shown
  }

  private suggestWaiting(introduction: string, upids: readonly string[]): void {
    if (upids.length > 0) this.command.note(prose`${introduction}: ${homelab`proxmox task wait ${upids}`}`)
  }

  private async reportProblems(done: readonly D[]): Promise<void> {
    const problems = done.flatMap((result) => this.text.problems?.(result) ?? [])
    for (const problem of problems) await this.command.warning(problem)
    if (problems.length > 0) this.command.endWith(EXIT_CODES.partial)
  }

  private fanOut<R>(
    targets: readonly T[],
    act: (target: T) => Promise<Result<R, Failure>>,
    failFast = false,
  ): Promise<TargetResult<R>[]> {
    const {change, command, flags} = this
    const queueOf = change.queueOf?.bind(change)
    return fanOut(targets, change.nameOf, act, {
      parallel: flags.parallel ?? 4,
      failFast,
      signal: command.signal,
      ...(queueOf !== undefined && {queueOf}),
    })
  }
}

/** Asks for confirmation, and ends the command unless the answer is yes, or the name in `answer`. */
export async function confirm(
  command: BaseCommand,
  question: string,
  {yes}: ChangeFlags,
  answer?: string,
): Promise<void> {
  if (yes === true) return

  const {prompt} = command
  const agreed =
    answer === undefined ? prompt.confirm(question, '--yes') : prompt.confirmName(question, answer, '--yes')
  if (!(await command.unwrap(agreed))) command.fail('refused', 'cancelled: nothing was changed')
}

export function applyOptions(command: BaseCommand, flags: ChangeFlags): ApplyOptions {
  return {...command.waitOptions(flags), detach: flags.wait === false}
}

function showNative(command: BaseCommand, plans: readonly NativeScript[]): NativeScript {
  const commands = plans.flatMap((plan) => plan.commands)
  return command.present({commands}, {text: nativeScript(commands), verbatim: true})
}

/** The UPIDs of the tasks that were started without waiting for them. */
function detachedTasks(done: readonly TaskResult[]): string[] {
  const detached = done.filter(({task}) => task === undefined)
  return compact(detached.map(({upid}) => upid))
}

function tasksInFailures(results: readonly TargetResult<unknown>[]): string[] {
  const failures = results.filter((result) => !result.ok)
  return compact(failures.map(({error}) => error.upid))
}

function taskReports(done: readonly TaskResult[]): TaskReport[] {
  return compact(done.flatMap(({steps = [], task}) => [task, ...steps.map((step) => step.task)]))
}
