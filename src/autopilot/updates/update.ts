import {err, ok, type Result} from 'neverthrow'
import {defined} from '../../domain/defined.js'
import {fail, failure, type Failure} from '../../domain/failure.js'
import {warnOnFailure} from '../../domain/minor-failure.js'
import {homelab, joinProse, prose, sentences, type Prose} from '../../domain/text/advice.js'
import {counted} from '../../domain/text/lines.js'
import {nextScheduled} from '../../domain/time/schedule.js'
import {acceptVersions, rejectedAmong} from '../backup/catalog/rejected-versions.js'
import {settleUpdates} from '../backup/catalog/update-status.js'
import {nextStep} from '../core/alert.js'
import {type Notice, type RunOptions} from '../core/runs/service-runs.js'
import {skippedCheckText} from '../core/settings/check-outcome.js'
import {leftOutText} from '../core/settings/component.js'
import {timeOfRun} from '../core/settings/run.js'
import type {ServiceSettings} from '../core/settings/settings.js'
import {
  lacksUpdateCheck,
  minAgeOf,
  type Applied,
  type AvailableUpdate,
  type Updater,
  type RollbackPoint,
  updatesText,
} from '../core/settings/update.js'
import type {Step} from '../core/state/state.js'
import {reviewStop} from '../monitoring/stops.js'
import {Outbox} from '../notifications/outbox.js'
import {serviceSubject} from '../problems/subject.js'
import {cannotUndo, notInstalled, notUndone, rolledBack, tooLateToRollBack} from './failures.js'
import {
  hasNothingToUpdate,
  isInstallable,
  isUnchecked,
  skippedUpdateWarnings,
  unreachableSourcesFailure,
} from './found.js'
import {HELPER_COMMAND} from './helper-script.js'
import {findUpdates, forgetSightings} from './min-age.js'
import {REBOOT_NEEDED, reportReboot, reviewReboots} from './reboots.js'
import {CheckedChanges, type RollbackProgress} from './rollback.js'
import {isBackedUpFirst, needsBackup, UpdateBackups} from './update-backups.js'

export interface UpdateOptions extends RunOptions {
  /** True to also install updates that have not reached the minimum age (`min_age`). */
  readonly ignoresAge?: boolean
}

export interface UpdateResult {
  readonly service: string
  readonly run: string
  /** The installed updates; empty if there were none. */
  readonly updates: readonly AvailableUpdate[]
  /**
   * The snapshot or Docker images to which the update can be rolled back. They are deleted after the time set in
   * `updates.keep_snapshot`.
   */
  readonly wayBack?: string
  /** ID of the backup that was made just before the update, and the run that made it. */
  readonly backup?: string
  readonly backupRun?: string
  /** The updates that were postponed, because they have not reached the minimum age (`min_age`). */
  readonly waiting?: readonly AvailableUpdate[]
  readonly warnings?: readonly Prose[]
}

/** The progress of an update, recorded before each phase so that another process can resume the run. */
interface Progress extends Pick<UpdateResult, 'backup' | 'backupRun' | 'waiting'>, Pick<RollbackProgress, 'restore'> {
  readonly phase: 'apply' | 'validate' | RollbackProgress['phase']
  readonly updates: readonly AvailableUpdate[]
  readonly wayBack?: RollbackPoint
  readonly warnings?: readonly Prose[]
  /**
   * True if only the versions listed in `updates` may be installed, because newer ones have not reached the minimum age
   * (`min_age`).
   */
  readonly isLimited?: boolean
  /** True if the update script had nothing to install. */
  readonly isUnchanged?: boolean
  /** The problems of the health checks that were redirected to another host before the update, and are skipped. */
  readonly redirects?: readonly string[]
  /** When the installation began, in ms since 1970. */
  readonly begunAt: number
  /** The error that occurred during the update and requires a rollback. */
  readonly problem?: string
}

/**
 * Maximum age of an interrupted update that is still rolled back automatically. A later rollback would lose too much
 * new data.
 */
const MAX_ROLLBACK_AGE_MS = 2 * 3_600_000
const RECENT_STEPS = 50
const WITHOUT_BACKUP = 'updated without a backup (backup: false), so a rollback cannot restore its data'

declare module '../core/runs/step-data.js' {
  interface RunData {
    update: {progress: Progress | Pick<Progress, 'backupRun'>; result: UpdateResult}
  }
}

/** Updates services, and rolls back the update of any service that does not work afterwards. */
export class UpdateRuns extends CheckedChanges<'update', UpdateOptions> {
  protected readonly kind = 'update'
  protected override readonly retriesMissedSteps = true

  /** Checks a service for updates, and sends a notification if there are new ones. */
  async check(service: ServiceSettings): Promise<Result<readonly AvailableUpdate[], Failure>> {
    const {name, update} = service
    if (update?.strategy === 'script' && update.check === undefined) {
      return fail('not-supported', `cannot check ${name} for updates: its update script has no check command`, {
        hint: 'Set update.check to a command that prints the available updates',
      })
    }

    if (await reviewStop(this.autopilot, name)) return ok([{name, state: 'not checked', reason: 'it is stopped'}])
    if (lacksUpdateCheck(update)) {
      return ok([
        {
          name: HELPER_COMMAND,
          state: 'not checked',
          reason: 'the update script cannot list updates without installing them',
        },
      ])
    }

    const updater = await this.autopilot.updaters.of(service)
    const available = updater.isErr() ? err(updater.error) : await findUpdates(this.autopilot, service, updater.value)
    return available.andThen((found) => {
      this.recordAvailable(name, found)
      const unread = unreachableSourcesFailure(found)
      return unread !== undefined && found.every(({state: status}) => status === 'out of reach')
        ? err(unread)
        : ok(found)
    })
  }

  /**
   * Records the available updates, and sends a notification if any is new. Updates waiting for `min_age` are announced
   * once they are old enough.
   */
  private recordAvailable(name: string, found: readonly AvailableUpdate[]): void {
    const {state} = this.autopilot
    const known = found.filter((update) => isRecorded(update))
    const updates = known.filter(({state: status}) => status === undefined)
    const texts = [...(updates.length > 0 ? [updatesText(updates)] : []), ...skippedUpdateWarnings(known)]
    state.transaction(() => {
      if (hasNothingToUpdate(found)) settleUpdates(state, name)
      if (!state.putUpdates(name, known)) return

      const step = nextStep('To install', homelab`autopilot update ${name}`)
      const body = texts.join('\n')
      this.autopilot
        .part(Outbox)
        .announce({event: 'update_available', name, body, ...(updates.length > 0 && {nextStep: step})})
    })
  }

  /** Deletes expired snapshots or images of earlier updates. */
  async pruneRollbackPoints(service: ServiceSettings): Promise<void> {
    const updater = await this.autopilot.updaters.of(service)
    if (updater.isOk()) await this.deleteExpiredRollbackPoints(service, updater.value)
  }

  protected override isTemporary(failed: Failure): boolean {
    return failed.kind === 'locked' || super.isTemporary(failed)
  }

  /** The window opens at the scheduled time, even if the run started late. Outside of it, the run's start counts. */
  protected override isTooLate(run: string): boolean {
    const {settings, timing} = this.autopilot
    const {schedule, windowMs} = settings.updates
    const startedAt = timeOfRun(run)
    const scheduledSeconds = nextScheduled(schedule, (startedAt - windowMs) / 1000, settings.timeZone) ?? Infinity
    return timing.now() >= Math.min(startedAt, scheduledSeconds * 1000) + windowMs
  }

  protected override reportsLock(run: string, _step: Step, isScheduled: boolean): boolean {
    return !isScheduled || this.isTooLate(run)
  }

  protected notice(result: Result<UpdateResult, Failure>, _name: string, options?: UpdateOptions): Notice | undefined {
    // Nothing has changed, and the user who started the update sees the reason.
    if (result.isErr() && result.error.kind === 'refused' && options?.isScheduled !== true) return undefined
    return result.match(
      ({updates, warnings = []}): Notice | undefined =>
        updates.length === 0
          ? undefined
          : {event: 'update_success', text: joinProse([updatesText(updates), ...warnings], '\n')},
      (failed) => ({
        event: failed.kind === 'rolled-back' ? 'rollback_executed' : 'update_failed',
        failure: failed,
      }),
    )
  }

  protected async work(
    run: string,
    service: ServiceSettings,
    options: UpdateOptions,
    {result: before}: Step<'update'>,
  ): Promise<Result<UpdateResult, Failure>> {
    const {name} = service
    const made = await this.autopilot.updaters.of(service)
    if (made.isErr()) return err(made.error)

    const updater = made.value
    const known = before?.phase === undefined ? undefined : before
    const begun = known === undefined ? await this.begin(run, service, updater, options) : ok(known)
    if (begun.isErr()) return err(begun.error)
    if (!('phase' in begun.value)) return ok(begun.value)

    let progress = begun.value
    const enter = (next: Progress, text: string): void => {
      progress = next
      this.saveProgress(run, name, next)
      options.onPhase?.(`${name}: ${text}`)
    }

    if (progress.phase === 'apply') {
      enter(progress, `install ${counted(progress.updates.length, 'update')}`)
      const applied = await updater.apply(run, known !== undefined, progress.isLimited ? progress.updates : undefined)
      if (options.signal.aborted) return fail('interrupted', 'interrupted')

      if (applied.isOk() && applied.value.needsRestart) reportReboot(this.autopilot, service)

      progress = afterInstalling(progress, applied)
    }

    if (progress.phase === 'validate') {
      enter(progress, 'run health checks')
      const problem = await this.waitUntilHealthy(name, updater, options.signal, progress.redirects ?? [])
      if (options.signal.aborted) return fail('interrupted', 'interrupted')

      const {problem: failed, wayBack: rollbackPoint} = progress
      if (problem === undefined) {
        // If an update failed but the service still works, do not roll back. That would only lose the data written
        // since the snapshot.
        return failed === undefined
          ? ok(await this.finish(run, name, updater, progress))
          : err(notInstalled(name, failed, rollbackPoint))
      }

      progress = {...progress, phase: 'rollBack', problem: failed === undefined ? problem : `${problem} (${failed})`}
    }

    const failed = await this.undo(run, service, updater, progress, options)
    await reviewReboots(this.autopilot, [service])
    return err(failed)
  }

  /** Records a successful update, and returns its result. */
  private async finish(run: string, name: string, updater: Updater, progress: Progress): Promise<UpdateResult> {
    const {state} = this.autopilot
    const {backup, backupRun, isUnchanged = false, updates, waiting = [], warnings, wayBack: rollbackPoint} = progress
    const left = (state.updates().get(name) ?? []).filter(
      (update) => !isInstallable(update) && update.state !== 'waiting',
    )
    state.putUpdates(name, [...left, ...waiting])
    forgetSightings(this.autopilot, name, updates)
    acceptVersions(state, name, updates)
    // If the update installed nothing, delete its snapshot. Otherwise, `rollback` would return to this snapshot instead
    // of undoing the last real update.
    if (isUnchanged && rollbackPoint !== undefined) {
      const deleted = await updater.deleteRollbackPoint(rollbackPoint)
      warnOnFailure(
        deleted,
        `delete the unused rollback point ${rollbackPoint.id} of ${name}`,
        this.autopilot.installation,
      )
    }

    return {
      service: name,
      run,
      updates,
      ...defined({wayBack: isUnchanged ? undefined : rollbackPoint?.id, backup, backupRun, warnings}),
      ...(waiting.length > 0 && {waiting}),
    }
  }

  /** Rolls back a failed update, and returns an error that tells the user whether the rollback worked. */
  private async undo(
    run: string,
    service: ServiceSettings,
    updater: Updater,
    progress: Progress,
    options: RunOptions,
  ): Promise<Failure> {
    const {name} = service
    const {problem = '', wayBack: rollbackPoint} = progress
    if (rollbackPoint === undefined) return cannotUndo(service, problem)

    const phase = progress.phase === 'rolledBack' ? 'rolledBack' : 'rollBack'
    const isLate = this.autopilot.timing.now() - progress.begunAt > MAX_ROLLBACK_AGE_MS
    if (isLate && phase === 'rollBack' && progress.restore === undefined) {
      return tooLateToRollBack(name, problem, rollbackPoint)
    }

    options.onPhase?.(`${name}: undo the update`)
    const confirmRestore = async (): Promise<boolean> => !isLate
    const rollback = await this.rollBackTo(
      run,
      service,
      updater,
      {...progress, phase, wayBack: rollbackPoint},
      {...options, confirmRestore},
    )
    if (options.signal.aborted) return failure('interrupted', 'interrupted')
    if (rollback.isErr()) return notUndone(service, problem, rollback.error)

    const doubts = await this.doubtsAfterRollback(service, updater, rollbackPoint, rollback.value)
    return rolledBack(name, problem, rollback.value, doubts.length === 0 ? undefined : sentences(...doubts))
  }

  /**
   * Prepares an update: finds updates, checks the service's health, backs it up and creates a rollback point. Returns
   * the final result if there is nothing to install.
   */
  private async begin(
    run: string,
    service: ServiceSettings,
    updater: Updater,
    options: UpdateOptions,
  ): Promise<Result<Progress | UpdateResult, Failure>> {
    const {autopilot} = this
    const {ignoresAge = false, isScheduled = false, onPhase} = options
    const {name} = service
    const backups = autopilot.part(UpdateBackups)
    await backups.finishInterrupted(run, service, options)
    if ((await reviewStop(autopilot, name)) || (await updater.isStopped?.()) === true) {
      return this.skipStopped(run, name)
    }

    onPhase?.(`${name}: check for updates`)
    const available = await findUpdates(autopilot, service, updater, ignoresAge)
    if (available.isErr()) return err(available.error)

    await this.deleteExpiredRollbackPoints(service, updater)
    const found = available.value
    const updates = found.filter((update) => isInstallable(update))
    const waiting = nonEmpty(found.filter(({state}) => state === 'waiting'))
    const undone = isScheduled ? this.undoneAmong(run, name, updates) : []
    if (undone.length > 0) {
      autopilot.state.putUpdates(
        name,
        found.filter((update) => isRecorded(update)),
      )
      const warnings = [`the updates were skipped, because these were rolled back earlier: ${updatesText(undone)}`]
      return ok({service: name, run, updates: [], warnings, ...defined({waiting})})
    }

    if (updates.length === 0) {
      const unread = unreachableSourcesFailure(found)
      if (unread !== undefined) return err(unread)

      this.recordAvailable(name, found)
      return ok({service: name, run, updates, ...defined({warnings: nonEmpty(skippedUpdateWarnings(found)), waiting})})
    }

    const {problem, redirects} = await this.checkOnce(name, updater)
    if (problem !== undefined) {
      return fail('refused', `${name} does not work, so it was not updated: ${problem}`, {
        hint: prose`Repair the service first. To check it: ${homelab`autopilot check ${name}`}`,
        details: {reason: 'unhealthy'},
      })
    }

    if (isBackedUpFirst(service)) onPhase?.(`${name}: back up`)

    const made = isBackedUpFirst(service) ? await backups.make(run, service, options) : ok(undefined)
    if (made.isErr()) return err(made.error)

    const backup = made.value
    const isLimited = !ignoresAge && minAgeOf(service.update, autopilot.settings.updates) > 0
    // Warn about skipped updates here, unless the install step does so later. With `min_age` set, that step is not told
    // which updates were skipped.
    const warnings: Prose[] = skippedUpdateWarnings(
      found.filter((update) => (isLimited ? update.state !== 'half-installed' : isUnchecked(update))),
    )
    warnings.push(...redirects.map((redirect) => skippedCheckText(redirect)))
    if (backup === undefined && needsBackup(service)) warnings.push(WITHOUT_BACKUP)

    for (const component of backup?.components ?? []) {
      if (component.leftOut !== undefined && !component.isIntended) warnings.push(leftOutText(component))
    }

    onPhase?.(`${name}: create a rollback point`)
    const kept = await updater.createRollbackPoint(run)
    return kept.map((rollbackPoint) => ({
      phase: 'apply',
      updates,
      isLimited,
      begunAt: autopilot.timing.now(),
      ...defined({
        wayBack: rollbackPoint,
        waiting,
        redirects: nonEmpty(redirects),
        warnings: nonEmpty(warnings),
        backup: backup?.id,
        backupRun: backup?.run,
      }),
    }))
  }

  /**
   * Returns the updates that hold a scheduled run back. After an automatic rollback, any other set of updates is tried,
   * because the health checks would catch the fault again. They have missed a fault that the owner rolled back.
   */
  private undoneAmong(run: string, name: string, updates: readonly AvailableUpdate[]): readonly AvailableUpdate[] {
    const {state} = this.autopilot
    const steps = state.stepsOf(name, RECENT_STEPS, ['update']).filter((step) => step.run !== run)
    // Skip the runs that had nothing to install.
    const last = steps.find(({result}) => result?.updates !== undefined && result.updates.length > 0)?.result
    const hasFailed = last?.kind === 'rolled-back' && versionsOf(last.updates ?? []) === versionsOf(updates)
    return hasFailed ? updates : rejectedAmong(state, name, updates)
  }

  private skipStopped(run: string, name: string): Result<UpdateResult, Failure> {
    // Skipping counts as a success, so it would resolve the alert about an earlier update that failed.
    if (this.autopilot.ledger.find(serviceSubject('update', name)) !== undefined) {
      return fail('refused', `${name} is not running, so its failed update cannot be repeated`, {
        hint: prose`To start it: ${homelab`autopilot start ${name}`}`,
      })
    }

    return ok({service: name, run, updates: [], warnings: [`${name} was skipped, because it is stopped`]})
  }

  /** Deletes expired rollback points. A failure only causes a warning, because it does not affect the update. */
  private async deleteExpiredRollbackPoints({name}: ServiceSettings, updater: Updater): Promise<void> {
    const {installation, settings, timing} = this.autopilot
    const old = (await updater.rollbackPoints())
      .unwrapOr([])
      .filter(({time}) => timing.now() - time > settings.updates.keepMs)
    for (const expired of old) {
      const deleted = await updater.deleteRollbackPoint(expired)
      warnOnFailure(deleted, `delete the expired rollback point ${expired.id} of ${name}`, installation)
    }
  }
}

function afterInstalling(progress: Progress, applied: Result<Applied, Failure>): Progress {
  if (applied.isErr()) return {...progress, phase: 'validate', problem: applied.error.message}

  const {isUnchanged, needsRestart, updates = progress.updates} = applied.value
  const reboot = needsRestart ? [REBOOT_NEEDED] : []
  const warnings = nonEmpty([...new Set([...(progress.warnings ?? []), ...applied.value.warnings, ...reboot])])
  return {...progress, phase: 'validate', updates, ...defined({isUnchanged, warnings})}
}

function isRecorded(update: AvailableUpdate): boolean {
  return update.state !== 'on hold' && update.state !== 'phased' && !isUnchecked(update)
}

function versionsOf(updates: readonly AvailableUpdate[]): string {
  return JSON.stringify(updates.map(({available, installed, name}) => [name, installed, available]))
}

function nonEmpty<T>(list: readonly T[]): readonly T[] | undefined {
  return list.length === 0 ? undefined : list
}
