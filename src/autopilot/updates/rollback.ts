import {err, ok, type Result} from 'neverthrow'
import {defined} from '../../domain/defined.js'
import {fail, type Failure} from '../../domain/failure.js'
import {warnOnFailure} from '../../domain/minor-failure.js'
import {homelab, prose, sentences, type Prose} from '../../domain/text/advice.js'
import {zonedTimeFormatter} from '../../domain/time/format.js'
import {installedSince, offerRejectedVersions, rejectVersions} from '../backup/catalog/rejected-versions.js'
import {shortBackupId} from '../backup/catalog/selection.js'
import {warnOfMisnamedImages} from '../backup/misnamed-images.js'
import type {SharedPath} from '../core/drivers/restorer.js'
import {ServiceRuns, type Notice, type RunOptions, type RunResult} from '../core/runs/service-runs.js'
import type {ProgressOf} from '../core/runs/step-data.js'
import {skippedCheckText} from '../core/settings/check-outcome.js'
import type {ServiceSettings} from '../core/settings/settings.js'
import {hasOnlyImages, type Baseline, type Updater, type RollbackPoint} from '../core/settings/update.js'
import type {Backup} from '../core/state/catalog-records.js'
import type {Step} from '../core/state/state.js'
import {ServiceReadings} from './readings.js'
import {keptText, pathsToKeep} from './shared-paths.js'
import {tagsChangedBy} from './tags/install.js'
import {needsBackup, preUpdateRestoreCommand, UpdateBackups} from './update-backups.js'

/** Says what a rollback has taken back. That of a Compose project keeps the data. */
export function rolledBackText(rollbackPointId: string, date: string): string {
  return `rolled back to its ${hasOnlyImages(rollbackPointId) ? 'images' : 'state'} from ${date}`
}

export interface RollbackProgress {
  /**
   * The phase that a rollback has reached. It is recorded so that a resumed run does not roll back a second time, which
   * would delete newer data.
   */
  readonly phase: 'rollBack' | 'rolledBack'
  readonly wayBack: RollbackPoint
  /** What ran before the update. Absent for a rollback by hand. */
  readonly baseline?: Baseline
  /**
   * Set while the pre-update backup is being restored. That happens if the service still fails after its old Docker
   * images were brought back.
   */
  readonly restore?: {readonly run: string; readonly backup: string; readonly kept?: readonly SharedPath[]}
}

/** Describes the pre-update backup that was restored because rolling back the software was not enough. */
export interface RestoredData {
  /** ID of the backup from before the update. */
  readonly backup: string
  /** A summary of what was restored, and where the replaced data was moved. */
  readonly summary: Prose
}

interface RollbackOptions extends RunOptions {
  /**
   * Decides whether to restore the pre-update backup. Called if a rolled-back service does not work with its
   * current data. If this callback is omitted, the backup is not restored.
   */
  readonly confirmRestore?: (backup: Backup, problem: string, kept: readonly SharedPath[]) => Promise<boolean>
}

/**
 * The kinds of rollback failures that occur before the old version is started. They do not suggest a problem with the
 * service's data, so they are no reason to restore a backup.
 */
const NOT_TRIED: ReadonlySet<Failure['kind']> = new Set([
  'conflict',
  'not-found',
  'not-supported',
  'refused',
  'unreachable',
])

const KEPT_DATA = 'The rollback kept the data, which the update may have changed'
const UNCONFIRMED = 'No health check confirms that the old version works with it'

/** Base class for updates and rollbacks, which change a service and then check that it works. */
export abstract class CheckedChanges<
  Kind extends 'rollback' | 'update',
  Options extends RunOptions,
> extends ServiceRuns<Kind, Options> {
  /**
   * Rolls back a service's update. If the service still does not work, can also restore the pre-update backup.
   * @param to the state to return to. It is saved, so that an interrupted rollback can be resumed.
   */
  protected async rollBackTo(
    run: string,
    service: ServiceSettings,
    updater: Updater,
    to: ProgressOf<Kind> & RollbackProgress,
    options: RollbackOptions,
  ): Promise<Result<RestoredData | undefined, Failure>> {
    const {name} = service
    const {confirmRestore, onPhase, signal} = options
    const backups = this.autopilot.part(UpdateBackups)
    let {restore} = to
    if (restore === undefined) {
      const rollback = await this.returnToOldVersion(run, service, updater, to, signal)
      if (rollback.isOk()) return ok(undefined)

      const backup = backups.find(to.wayBack.run, service)
      if (backup === undefined || signal.aborted) return err(rollback.error)

      const hint = prose`To restore the backup from before the update: ${preUpdateRestoreCommand(service, backup)}`
      const withHint = (failed: Failure): Failure => ({...failed, hint: sentences(failed.hint, hint)})
      if (NOT_TRIED.has(rollback.error.kind) || confirmRestore === undefined) return err(withHint(rollback.error))

      const kept = await pathsToKeep(this.autopilot, service, backup)
      if (kept.isErr()) return err(withHint(notRestored(backup.id, kept.error)))
      if (!(await confirmRestore(backup, rollback.error.message, kept.value))) return err(withHint(rollback.error))

      const planned = await backups.planRestore(service, backup, kept.value)
      if (planned.isErr()) return err(notRestored(backup.id, planned.error))

      restore = {run: planned.value, backup: backup.id, kept: kept.value}
      this.saveProgress(run, name, {...to, restore})
    }

    onPhase?.(`${name}: restore the backup from before the update`)
    const {backup, kept = []} = restore
    const restored = await backups.restore(run, service, restore.run, options)
    if (restored.isErr()) return err(notRestored(backup, restored.error))

    const summary = [restored.value, ...kept.map((shared) => `kept ${keptText(shared)}`)].join('\n')
    const problem = await this.readings(service, updater, signal).awaitStart({baseline: to.baseline})
    return problem === undefined
      ? ok({backup, summary})
      : fail('check-failed', `the service still fails after a restore of the pre-update backup: ${problem}`, {
          hint: summary,
        })
  }

  /**
   * Returns what a rollback leaves in doubt: the lines to edit, the health checks that it skipped, and whether the old
   * version works with the data that it has kept.
   * @param isAutomatic true to name the backup even if a check passes, because nobody chose to keep the changed data
   */
  protected async doubtsAfterRollback(
    service: ServiceSettings,
    updater: Updater,
    rollbackPoint: RollbackPoint,
    {isAutomatic, restored}: {readonly isAutomatic: boolean; readonly restored: RestoredData | undefined},
  ): Promise<Prose[]> {
    const readings = this.readings(service, updater, this.autopilot.signal)
    const {checks, redirects} = await readings.withoutRedirected()
    const misnamed = await warnOfMisnamedImages(this.autopilot, service)
    const doubts = [...misnamed, ...redirects.map((redirect) => skippedCheckText(redirect))]
    if (restored !== undefined || !needsBackup(service)) return doubts

    const isUnconfirmed = await readings.lacksHealthCheck(checks)
    if (!isUnconfirmed && !isAutomatic) return doubts
    return [...doubts, sentences(KEPT_DATA, isUnconfirmed && UNCONFIRMED, this.backupNote(service, rollbackPoint))]
  }

  protected readings(service: ServiceSettings, updater: Updater, signal: AbortSignal): ServiceReadings {
    return new ServiceReadings(this.autopilot, service, updater, signal)
  }

  /** The backup has a sentence of its own, because alerts leave out commands that overwrite data. */
  private backupNote(service: ServiceSettings, {run}: RollbackPoint): Prose {
    const backup = this.autopilot.part(UpdateBackups).find(run, service)
    if (backup === undefined) return 'No backup from just before the update was found'
    return sentences(
      `Backup ${shortBackupId(backup.id)} has the data from before the update`,
      prose`If ${service.name} does not work, restore it: ${preUpdateRestoreCommand(service, backup)}`,
    )
  }

  private async returnToOldVersion(
    run: string,
    service: ServiceSettings,
    updater: Updater,
    to: ProgressOf<Kind> & RollbackProgress,
    signal: AbortSignal,
  ): Promise<Result<void, Failure>> {
    const {name} = service
    if (to.phase === 'rollBack') {
      this.saveProgress(run, name, to)
      const tags = tagsChangedBy(this.autopilot.state, to.wayBack.run, name)
      const reverted = (tags && (await updater.tags?.revert(tags))) ?? ok()
      if (signal.aborted) return fail('interrupted', 'interrupted')

      // The old images start in any case, and a warning then names the line to edit.
      warnOnFailure(reverted, `put back the old image tags of ${name}`, this.autopilot.installation)
      const rollback = await updater.rollBack(to.wayBack)
      if (rollback.isErr()) return err(rollback.error)

      this.saveProgress(run, name, {...to, phase: 'rolledBack'})
    }

    const problem = await this.readings(service, updater, signal).awaitStart({baseline: to.baseline})
    return problem === undefined
      ? ok(undefined)
      : fail('check-failed', `the service still does not work after the rollback: ${problem}`)
  }
}

export interface Rollback {
  readonly service: string
  readonly run: string
  /** ID of the rollback point (a snapshot or Docker images) that was restored. `time` is when it was created. */
  readonly wayBack: string
  readonly time: string
  readonly restored?: RestoredData
  /** How to attach the volumes that the rollback has detached, or how to restore the data that it has kept. */
  readonly notes?: readonly Prose[]
}

declare module '../core/runs/step-data.js' {
  interface RunData {
    rollback: {progress: RollbackProgress; result: Rollback}
  }
}

/** Rolls back the last update of each service. */
export class RollbackRuns extends CheckedChanges<'rollback', RollbackOptions> {
  protected readonly kind = 'rollback'

  /** Returns the newest rollback point of a service. Fails with `not-found` if there is none. */
  async find({name}: ServiceSettings, updater: Updater): Promise<Result<RollbackPoint, Failure>> {
    return (await updater.rollbackPoints()).andThen(([newest]) =>
      newest === undefined
        ? fail('not-found', `${name} has no snapshot from before an update`, {
            hint: prose`To restore a backup instead: ${homelab`autopilot restore ${name} --in-place`}`,
          })
        : ok(newest),
    )
  }

  /**
   * Rolls a service back to the rollback point that the user confirmed, even if a later update has created a newer one.
   */
  returnTo(
    service: ServiceSettings,
    rollbackPoint: RollbackPoint,
    options: RollbackOptions,
  ): Promise<RunResult<Rollback>> {
    const run = this.plan([service])
    this.saveProgress(run, service.name, {phase: 'rollBack', wayBack: rollbackPoint})
    return this.executeRun(run, [service], options)
  }

  protected notice(result: Result<Rollback, Failure>): Notice {
    return result.match(
      ({notes, restored, time, wayBack: rollbackPointId}): Notice => {
        const hint = restored?.summary ?? (notes && sentences(...notes))
        const date = zonedTimeFormatter(this.autopilot.settings.timeZone)(Date.parse(time))
        return {
          event: 'rollback_executed',
          failure: {message: rolledBackText(rollbackPointId, date), ...defined({hint})},
        }
      },
      (failed) => ({event: 'update_failed', failure: failed}),
    )
  }

  protected async work(
    run: string,
    service: ServiceSettings,
    options: RollbackOptions,
    {result: before}: Step<'rollback'>,
  ): Promise<Result<Rollback, Failure>> {
    const updater = await this.autopilot.updaters.of(service)
    if (updater.isErr()) return err(updater.error)

    const to =
      before?.phase !== undefined
        ? ok(before)
        : (await this.find(service, updater.value)).map((rollbackPoint): RollbackProgress => ({
            phase: 'rollBack',
            wayBack: rollbackPoint,
          }))
    if (to.isErr()) return err(to.error)

    const {id, time} = to.value.wayBack
    options.onPhase?.(`${service.name}: undo the update`)
    // The rollback itself reports what prevents it.
    const effects = await updater.value.rollbackEffects?.(to.value.wayBack)
    const notes = effects?.isOk() ? [...effects.value.notes] : []

    const {state} = this.autopilot
    rejectVersions(state, service.name, installedSince(state, service.name, to.value.wayBack.run))
    const rollback = await this.rollBackTo(run, service, updater.value, to.value, options)
    if (rollback.isErr()) {
      const failed: Failure = {...rollback.error, kind: options.signal.aborted ? 'interrupted' : 'rollback-failed'}
      const mayLackVolumes = notes.length > 0 && rollback.error.kind === 'check-failed'
      return err(mayLackVolumes ? {...failed, hint: sentences(...notes, failed.hint)} : failed)
    }

    offerRejectedVersions(state, service.name)
    notes.push(
      ...(await this.doubtsAfterRollback(service, updater.value, to.value.wayBack, {
        isAutomatic: false,
        restored: rollback.value,
      })),
    )
    return ok({
      service: service.name,
      run,
      wayBack: id,
      time: new Date(time).toISOString(),
      ...defined({restored: rollback.value}),
      ...(notes.length > 0 && {notes}),
    })
  }
}

/** The lines of a rollback's plan that name the data it rewinds, detaches or deletes. Fails if it would be refused. */
export async function plannedEffects(updater: Updater, to: RollbackPoint): Promise<Result<readonly string[], Failure>> {
  const effects = await updater.rollbackEffects?.(to)
  return effects?.map(({planned}) => planned) ?? ok([])
}

function notRestored(backup: string, failed: Failure): Failure {
  const message = `the old version does not work, and restoring backup ${shortBackupId(backup)} failed: ${failed.message}`
  return {...failed, message}
}
