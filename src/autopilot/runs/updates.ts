import {err, ok, type Result} from 'neverthrow'
import type {ServiceSettings} from '../settings/settings.js'
import type {AvailableUpdate, Updater, WayBack} from '../settings/update.js'
import {defined} from '../../domain/defined.js'
import {fail, failure, type Failure} from '../../domain/failure.js'
import {Outbox} from '../channels/outbox.js'
import {kindOf} from '../services/list.js'
import {Updaters} from '../services/updaters.js'
import type {Step} from '../state/state.js'
import {isInstallable, leftTexts, unreadFailure, updatesText} from '../updates/found.js'
import {counted} from '../../domain/text/lines.js'
import {CheckedChanges, type Return} from './rollbacks.js'
import {failureText, type Notice, type RunOptions} from './service-runs.js'

export interface UpdateResult {
  readonly service: string
  readonly run: string
  /** The installed updates; empty if there were none. */
  readonly updates: readonly AvailableUpdate[]
  /** The snapshot or images from before the update. They are deleted after `updates.keep_snapshot`. */
  readonly wayBack?: string
  readonly warnings?: readonly string[]
}

/** State that is recorded before each phase, so that another process can continue the run. */
interface Progress {
  readonly phase: 'apply' | 'validate' | Return['phase']
  readonly updates: readonly AvailableUpdate[]
  readonly wayBack?: WayBack
  readonly warnings?: readonly string[]
  /** The problem because of which the update has to be undone. */
  readonly problem?: string
}

/** If an update was interrupted for longer, it is not undone automatically, because too much new data would be lost. */
const LATEST_UNDO_MS = 2 * 3_600_000
const RECENT_STEPS = 50

/** Runs that update services. If a service does not work afterwards, its update is undone. */
export class UpdateRuns extends CheckedChanges<UpdateResult> {
  protected readonly kind = 'update'
  protected override readonly canRepeat = true

  /** Looks for updates of a service, and sends a notification if there are new ones. */
  async check(service: ServiceSettings): Promise<Result<readonly AvailableUpdate[], Failure>> {
    const {name, update} = service
    if (update?.strategy === 'script' && update.check === undefined) {
      return fail('not-supported', `cannot check ${name} for updates: its update script has no check command`, {
        hint: 'Set update.check to a command that prints the available updates',
      })
    }

    const updater = await this.autopilot.part(Updaters).of(service)
    const available = updater.isErr() ? err(updater.error) : await updater.value.available()
    return available.andThen((found) => {
      this.tell(name, found)
      const unread = unreadFailure(found)
      return unread !== undefined && found.every(({state: of}) => of === 'out of reach') ? err(unread) : ok(found)
    })
  }

  /** Records what is available, and sends a notification if any of that is new. Held and phased updates are left to others. */
  private tell(name: string, found: readonly AvailableUpdate[]): void {
    const {state} = this.autopilot
    const known = found.filter(({state: of}) => of !== 'on hold' && of !== 'phased')
    const updates = known.filter(({state: of}) => of === undefined)
    const texts = [...(updates.length > 0 ? [updatesText(updates)] : []), ...leftTexts(known)]
    state.transaction(() => {
      if (state.putUpdates(name, known)) this.autopilot.part(Outbox).queue('update_available', name, texts.join('\n'))
    })
  }

  /** Deletes expired snapshots or images of earlier updates. */
  async tidy(service: ServiceSettings): Promise<void> {
    const updater = await this.autopilot.part(Updaters).of(service)
    if (updater.isOk()) await this.forgetOld(updater.value)
  }

  protected notice(result: Result<UpdateResult, Failure>): Notice | undefined {
    return result.match(
      ({updates, warnings = []}): Notice | undefined =>
        updates.length === 0
          ? undefined
          : {event: 'update_success', text: [updatesText(updates), ...warnings].join('\n')},
      (failed) => ({
        event: failed.kind === 'rolled-back' ? 'rollback_executed' : 'update_failed',
        text: failureText(failed),
      }),
    )
  }

  protected async work(
    run: string,
    service: ServiceSettings,
    options: RunOptions,
    {result: before}: Step,
  ): Promise<Result<UpdateResult, Failure>> {
    const {state} = this.autopilot
    const {name} = service
    const made = await this.autopilot.part(Updaters).of(service)
    if (made.isErr()) return err(made.error)
    const updater = made.value
    const known = before !== undefined && 'phase' in before ? (before as unknown as Progress) : undefined
    const begun = known === undefined ? await this.begin(run, service, updater, options) : ok(known)
    if (begun.isErr()) return err(begun.error)
    if (!('phase' in begun.value)) return ok(begun.value)
    let progress = begun.value
    const enter = (next: Progress, text: string): void => {
      progress = next
      state.setProgress(run, name, next)
      options.onPhase?.(`${name}: ${text}`)
    }

    if (progress.phase === 'apply') {
      enter(progress, `install ${counted(progress.updates.length, 'update')}`)
      const applied = await updater.apply(run, known !== undefined)
      if (options.signal.aborted) return fail('interrupted', 'interrupted')
      const {updates, wayBack} = progress
      progress = applied.match(
        ({updates: installed = updates, warnings}): Progress => ({
          phase: 'validate',
          updates: installed,
          ...defined({wayBack}),
          ...(warnings.length > 0 && {warnings}),
        }),
        ({message}): Progress => ({phase: 'validate', updates, ...defined({wayBack}), problem: message}),
      )
    }

    if (progress.phase === 'validate') {
      enter(progress, 'check whether it works')
      const problem = await this.settle(name, updater, options.signal)
      if (options.signal.aborted) return fail('interrupted', 'interrupted')
      const {problem: failed, updates, warnings, wayBack} = progress
      if (problem === undefined) {
        // The update failed, but the service still works. A rollback would only delete data that it has stored since.
        if (failed !== undefined) return err(notInstalled(name, failed, wayBack))
        const left = state.updates().get(name) ?? []
        state.putUpdates(
          name,
          left.filter((one) => !isInstallable(one)),
        )
        return ok({service: name, run, updates, ...defined({wayBack: wayBack?.id, warnings})})
      }

      progress = {...progress, phase: 'rollBack', problem: failed === undefined ? problem : `${problem} (${failed})`}
    }

    const {problem = '', wayBack} = progress
    const phase = progress.phase === 'rolledBack' ? 'rolledBack' : 'rollBack'
    if (wayBack === undefined) return err(cannotUndo(service, problem))
    if (phase === 'rollBack' && this.autopilot.timing.now() - wayBack.time > LATEST_UNDO_MS)
      return err(undoneTooLate(name, problem, wayBack))
    options.onPhase?.(`${name}: undo the update`)
    const back = await this.rollBackTo(run, service, updater, {...progress, phase, wayBack}, options.signal)
    if (options.signal.aborted) return fail('interrupted', 'interrupted')
    return back.isOk()
      ? fail('rolled-back', `${name} did not work after its update, which was undone: ${problem}`, {
          hint: `To see what is available: homelab autopilot update ${name} --check`,
        })
      : err(notUndone(service, problem, back.error))
  }

  /** Saves the present state if there are updates and the service works. Returns the result if there is nothing to install. */
  private async begin(
    run: string,
    service: ServiceSettings,
    updater: Updater,
    {isScheduled = false, onPhase}: RunOptions,
  ): Promise<Result<Progress | UpdateResult, Failure>> {
    const {name} = service
    onPhase?.(`${name}: look for updates`)
    const available = await updater.available()
    if (available.isErr()) return err(available.error)
    await this.forgetOld(updater)
    const updates = available.value.filter((one) => isInstallable(one))
    if (isScheduled && updates.length > 0 && this.wasUndone(run, name, updates))
      return ok({service: name, run, updates: []})
    if (updates.length === 0) {
      const unread = unreadFailure(available.value)
      if (unread !== undefined) return err(unread)
      this.tell(name, available.value)
      const warnings = leftTexts(available.value)
      return ok({service: name, run, updates, ...(warnings.length > 0 && {warnings})})
    }

    const problem = await this.problemOf(name, updater)
    if (problem !== undefined) {
      return fail('refused', `${name} does not work, so it was not updated: ${problem}`, {
        hint: `Repair it first. To check it: homelab autopilot check ${name}`,
      })
    }

    onPhase?.(`${name}: keep the present state`)
    const kept = await updater.keep(run)
    return kept.map((wayBack) => ({phase: 'apply', updates, ...defined({wayBack})}))
  }

  /** True if the same updates were undone before, by a run or by a user. */
  private wasUndone(run: string, name: string, updates: readonly AvailableUpdate[]): boolean {
    const steps = this.autopilot.state
      .stepsOf(name, RECENT_STEPS, ['rollback', 'update'])
      .filter((step) => step.run !== run)
    // Runs that found no updates are ignored.
    const last = steps.find(({result}) => Array.isArray(result?.['updates']) && result['updates'].length > 0)
    if (JSON.stringify(last?.result?.['updates']) !== JSON.stringify(updates)) return false
    const isAfter = (step: (typeof steps)[number]): boolean => last !== undefined && step.run > last.run
    return (
      last?.result?.['kind'] === 'rolled-back' ||
      steps.some((step) => isAfter(step) && 'wayBack' in (step.result ?? {}))
    )
  }

  /** Deletes expired snapshots or images. Problems are ignored, because they do not concern the update. */
  private async forgetOld(updater: Updater): Promise<void> {
    const {settings, timing} = this.autopilot
    const old = (await updater.waysBack())
      .unwrapOr([])
      .filter(({time}) => timing.now() - time > settings.updates.keepMs)
    for (const one of old) await updater.forget(one)
  }
}

function notInstalled(name: string, problem: string, wayBack: WayBack | undefined): Failure {
  return failure('task-failed', `the update of ${name} failed, but it still works: ${problem}`, {
    hint:
      wayBack === undefined
        ? `To try again: homelab autopilot update ${name}`
        : `To undo what was installed: homelab autopilot rollback ${name}`,
  })
}

/** Returns a hint how to restore the last backup. */
function restoreHint(service: ServiceSettings): string {
  const where = kindOf(service).layout?.onlyCopies === undefined ? '--in-place' : '--to DIR'
  return `To restore its last backup: homelab autopilot backup restore ${service.name} ${where}`
}

function cannotUndo(service: ServiceSettings, problem: string): Failure {
  return failure(
    'rollback-failed',
    `${service.name} does not work after its update, and there is nothing to return to: ${problem}`,
    {
      hint: `Repair it by hand. ${restoreHint(service)}`,
    },
  )
}

function undoneTooLate(name: string, problem: string, {time}: WayBack): Failure {
  return failure(
    'rollback-failed',
    `${name} does not work after its update of ${new Date(time).toISOString()}, which was not undone: ${problem}`,
    {hint: `To undo it, and lose what was stored since then: homelab autopilot rollback ${name}`},
  )
}

function notUndone(service: ServiceSettings, problem: string, {hint, message}: Failure): Failure {
  return failure(
    'rollback-failed',
    `${service.name} does not work after its update (${problem}), and undoing that failed: ${message}`,
    {
      hint: [...(hint === undefined ? [] : [hint]), restoreHint(service)].join('. '),
    },
  )
}
