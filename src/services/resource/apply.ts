import {err, ok, safeTry, type ResultAsync} from 'neverthrow'
import {compact} from '../../domain/compact.js'
import {defined} from '../../domain/defined.js'
import {prefixed, withDetails, type Failure} from '../../domain/failure.js'
import {resourceTitle, type Change, type Desired, type Resource} from '../../domain/resource/resource.js'
import {sentences} from '../../domain/text/advice.js'
import {makePlan, type ApplyOptions, type Plan, type TaskResult} from '../operation/plan.js'
import {Service} from '../service.js'
import {afterWriting} from './compare.js'
import {Execution, inOrder} from './execute.js'
import type {ApplySettings} from './kind.js'
import {refusalFailure, reportOf, type ResourceReport} from './report.js'
import {resourceKindOf} from './stages.js'
import {compareAll, surveyCluster, type Checked, type Survey} from './survey.js'

export interface Diff {
  /** Resources that change come first, in the order of their changes. */
  readonly resources: readonly ResourceReport[]
}

export interface Applied extends TaskResult {
  /** True if a second comparison found every resource in its desired state. */
  readonly ok: boolean
  readonly changed: boolean
  /** The changes that were made. */
  readonly applied: readonly ResourceReport[]
  /** Titles of the resources that were restarted. */
  readonly restarted: readonly string[]
  /** Resources that still differ, cannot be read, or have pending settings. */
  readonly remaining: readonly ResourceReport[]
  /** Guests that were made from something else than their files name. Absent if there are none. */
  readonly outdated?: readonly Pick<ResourceReport, 'id' | 'kind' | 'notes' | 'outdated' | 'title'>[]
  /** Titles of the guests that `--replace` has left alone, because they match their files. Absent if there are none. */
  readonly skipped?: readonly string[]
}

/** True if a resource is not known to be in its desired state. */
export const differs = ({action}: ResourceReport): boolean => action !== 'none' && action !== 'unmanaged'

/** Compares the cluster with a desired state, and changes it to match. It keeps no state between runs. */
export class ApplyService extends Service {
  /**
   * Compares without changing anything. Refused changes are reported with their resources.
   * @param showsUnmanaged also report the resources and settings that the desired state does not name
   */
  diff(desired: readonly Desired[], settings: ApplySettings, showsUnmanaged = false): ResultAsync<Diff, Failure> {
    return surveyCluster(this.pve, desired, settings, showsUnmanaged).map((survey) => ({
      resources: reportsOf(survey, showsUnmanaged),
    }))
  }

  /** @returns one failure with all refusals, if there are any. With `undoOf`, impossible parts are left out and named instead */
  plan(desired: readonly Desired[], settings: ApplySettings): ResultAsync<Plan<Diff, Applied>, Failure> {
    return surveyCluster(this.pve, desired, settings, false).andThen((survey) => {
      const {checked, context} = survey
      const resources = reportsOf(survey, false)
      const refused = refusalFailure(resources)
      if (refused !== undefined) return err(refused)

      const restarts = settings.restart === true && checked.some(({present}) => needsRestart(present))
      return ok(
        makePlan<Diff, Applied>({
          preview: {resources},
          changes: context.changes.length > 0 || restarts,
          destructive: checked.some(({assessment}) => assessment?.destructive === true),
          apply: (options) => this.apply(survey, options),
        }),
      )
    })
  }

  private apply({checked, context, others}: Survey, options: ApplyOptions): ResultAsync<Applied, Failure> {
    const risky = compact(checked.filter(({assessment}) => assessment?.canLockOut).map(({change}) => change))
    const execution = new Execution(context, new Set(risky), options)
    const applied = () =>
      execution.done
        .flatMap((done) => checked.filter(({change}) => change === done))
        .map((entry) => reportOf(entry, entry.assessment))
    const desired = checked.map((entry) => ({...entry.desired, id: entry.present?.id ?? entry.desired.id}))
    const compareAgain = () => compareAll(desired, afterWriting(execution.context()))
    return safeTry(async function* () {
      yield* await execution.run()
      let result = context.changes.length === 0 ? {comparisons: checked, unknown: []} : await compareAgain()
      const resources = compact(result.comparisons.map(({present}) => present))
      const waiting = context.restart ? resources.filter(needsRestart) : []
      for (const resource of waiting) {
        options.onStep?.({text: `restart ${resourceTitle(resource)}`})
        const restarted = await resourceKindOf(resource).restart?.(resource, execution.context())
        if (restarted?.isErr() === true) {
          return err(prefixed(`cannot restart ${resourceTitle(resource)}`, restarted.error))
        }
      }

      if (waiting.length > 0) result = await compareAgain()

      const reports = [...result.comparisons.map((comparison) => reportOf(comparison)), ...result.unknown, ...others]
      const remaining = reports.filter((report) => differs(report) || report.pending !== undefined)
      const changed = execution.done.length + waiting.length > 0
      const noted = reports.filter(({outdated}) => outdated !== undefined)
      const outdated = noted.map(({id, kind, notes, outdated: why, title}) =>
        defined({kind, id, title, outdated: why, notes}),
      )
      const skipped = checked.filter(({isSkipped}) => isSkipped).map((entry) => reportOf(entry).title)
      return ok({
        ok: !remaining.some(differs),
        changed,
        applied: applied(),
        restarted: waiting.map(resourceTitle),
        remaining,
        ...(outdated.length > 0 && {outdated}),
        ...(skipped.length > 0 && {skipped}),
      })
    })
      .mapErr((cause) => withDetails(cause, {applied: applied(), planned: context.changes.length}))
      .mapErr((cause) => withRepeatWarning(cause, execution.done, context))
  }
}

/** A repeat skips only the guests that provably match their files, and none with `--force`. */
function withRepeatWarning(cause: Failure, done: readonly Change[], {force}: ApplySettings): Failure {
  const again = done.filter(({action, desired}) => action === 'replace' && (force || desired.userDataCommand))
  const warning = `A repeat replaces ${again.map(({desired}) => resourceTitle(desired)).join(', ')} again, unless --replace names only the remaining guests`
  return again.length === 0 ? cause : {...cause, hint: sentences(cause.hint, warning)}
}

function needsRestart(resource: Resource | undefined): boolean {
  return resource !== undefined && resourceKindOf(resource).restart !== undefined && (resource.pending?.length ?? 0) > 0
}

function reportsOf({checked, context, others}: Survey, showsUnmanaged: boolean): ResourceReport[] {
  const order = new Map(
    inOrder(context.changes)
      .flatMap(({changes}) => changes)
      .map((change, index) => [change, index]),
  )
  const position = ({change}: Checked) => (change && order.get(change)) ?? order.size
  const sorted = checked.toSorted((a, b) => position(a) - position(b))
  return [...sorted.map((entry) => reportOf(entry, entry.assessment, showsUnmanaged)), ...others]
}
