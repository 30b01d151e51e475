import {err, ok, type Result} from 'neverthrow'
import {volumeSteps, volumeWarnings} from '../../../domain/backup/volume-text.js'
import type {Failure} from '../../../domain/failure.js'
import type {Guest} from '../../../domain/guest.js'
import {seriesText} from '../../../domain/snapshot/series.js'
import {prose} from '../../../domain/text/advice.js'
import {clockOf} from '../../../domain/time/zone.js'
import {SnapshotRepository} from '../../../repositories/guest/snapshots.js'
import type {Pve} from '../../../repositories/pve.js'
import {PowerService} from '../../../services/guest/power.js'
import {GuestService} from '../../../services/lookup/guests.js'
import type {WaitOptions} from '../../../services/operation/wait-options.js'
import {Service} from '../../../services/service.js'
import {SnapshotCreateService} from '../../../services/snapshot/create.js'
import {SnapshotDeleteService} from '../../../services/snapshot/delete.js'
import {SnapshotRollbackService} from '../../../services/snapshot/rollback.js'
import {SnapshotService} from '../../../services/snapshot/snapshots.js'
import {GuestPrograms, type GuestAccess} from '../../core/programs/guest-programs.js'
import {guestSelector, type ServiceSettings} from '../../core/settings/settings.js'
import type {
  AgedUpdates,
  AgeRule,
  Applied,
  AvailableUpdate,
  Baseline,
  Installer,
  ProbeFailure,
  ProgramUpdate,
  RollbackEffects,
  RollbackPoint,
  Updater,
} from '../../core/settings/update.js'
import {createInstaller} from '../../updates/create-installer.js'
import {updateObstacle, type RuleContext} from './update-obstacles.js'

export interface GuestUpdateSettings extends GuestAccess {
  readonly service: ServiceSettings
  readonly update: ProgramUpdate
  /** Set if `updates.services: all` has selected the guest. */
  readonly rule?: RuleContext
}

/**
 * Boot time limit for a simulated guest. It boots within seconds, so a broken one can be rolled back without waiting
 * minutes.
 */
const SIMULATED_BOOT_MS = 30_000
const MARK = 'homelab-'
const SNAPSHOT = new RegExp(`^${MARK}(\\d{8}-\\d{6}-[0-9a-z]{4})$`)

/** Updates the software in a guest, and makes snapshots to undo updates. */
export class GuestUpdates extends Service implements Updater {
  readonly rewindsData = true
  private readonly found = this.pve.service(GuestService)
  private readonly inside: GuestPrograms
  private readonly installer: Installer
  /** Set by `whySkipped`. */
  whyOnlyListed: string | undefined

  constructor(
    pve: Pve,
    private readonly settings: GuestUpdateSettings,
  ) {
    super(pve)
    const {programs, service, update, waitOptions} = settings
    this.inside = new GuestPrograms(pve, settings)
    this.installer = createInstaller(update, (script, args = []) => this.execute(['/bin/sh', '-c', script, ...args]), {
      name: service.name,
      programs,
      clock: this.clock,
      signal: waitOptions().signal,
      isContainer: service.type === 'lxc',
    })
  }

  get probeTimeoutMs(): number | undefined {
    return this.pve.simulatesHosts ? SIMULATED_BOOT_MS : undefined
  }

  async whySkipped(): Promise<Result<string | undefined, Failure>> {
    const {rule} = this.settings
    if (rule === undefined) return ok(undefined)

    const obstacle = await this.withGuest((guest) => updateObstacle(this.pve, guest, rule))
    if (obstacle.isErr()) return err(obstacle.error)

    const {isListed, reason} = obstacle.value ?? {}
    if (reason !== undefined && !isListed) return ok(reason)

    this.whyOnlyListed = reason
    return this.installer.whySkipped?.() ?? ok(undefined)
  }

  async whyNoRollbackPoint(): Promise<string | undefined> {
    const canSnapshot = await this.withGuest((guest) => this.pve.repository(SnapshotRepository).hasFeature(guest))
    return canSnapshot.unwrapOr(true) ? undefined : 'its disks or mounts cannot take snapshots'
  }

  isAllOrNothing(): boolean {
    return this.installer.isAllOrNothing?.() ?? false
  }

  async available(): Promise<Result<readonly AvailableUpdate[], Failure>> {
    const {whyOnlyListed: reason} = this
    const withReason = (update: AvailableUpdate) =>
      reason === undefined || update.state ? update : {...update, reason}
    return (await this.installer.available()).map((found) => found.map(withReason))
  }

  async isStopped(): Promise<boolean> {
    const status = await this.withGuest((guest) => this.guests.status(guest))
    return status.isOk() && status.value === 'stopped'
  }

  applyAge(found: readonly AvailableUpdate[], rule: AgeRule): Promise<Result<AgedUpdates, Failure>> {
    return this.installer.applyAge(found, rule)
  }

  async apply(run: string, again: boolean, only?: readonly AvailableUpdate[]): Promise<Result<Applied, Failure>> {
    const applied = await this.installer.apply(run, again, only)
    if (applied.isErr() || !applied.value.needsRestart || !this.settings.update.restart) return applied

    return this.withGuest((guest) => this.pve.service(PowerService).power('reboot', guest, {}, this.options)).then(
      (restarted) => restarted.map(() => ({...applied.value, needsRestart: false})),
    )
  }

  async needsReboot(): Promise<Result<boolean, Failure>> {
    return this.installer.needsReboot?.() ?? ok(false)
  }

  async baseline(): Promise<Result<Baseline, Failure>> {
    return this.installer.baseline?.() ?? ok({running: []})
  }

  probe(baseline?: Baseline): Promise<Result<void, ProbeFailure>> {
    return this.installer.probe(baseline)
  }

  async createRollbackPoint(run: string): Promise<Result<RollbackPoint | undefined, Failure>> {
    if (!this.settings.update.snapshot) return ok(undefined)

    const name = MARK + run
    const {service} = this.settings
    return this.withGuest(async (guest) => {
      const known = await this.pve.service(SnapshotService).of(guest)
      if (known.isErr()) return err(known.error)

      const existing = known.value.set.snapshots.find((snapshot) => snapshot.name === name)
      if (existing !== undefined && existing.snapState === undefined) {
        return ok(rollbackPointOf(run, existing.createdAt))
      }

      if (existing !== undefined) {
        const deleted = await this.delete(guest, name, true)
        if (deleted.isErr()) return err(deleted.error)
      }

      const description = `Before an update of ${service.name}; deleted automatically.`
      const now = this.clock.now()
      const created = await this.pve
        .service(SnapshotCreateService)
        .plan(guest, {name, description, ram: 'no', automatic: false}, clockOf('UTC')(now / 1000))
        .andThen((plan) => plan.apply(this.options))
      return created
        .map(({createdAt}) => rollbackPointOf(run, createdAt, now))
        .mapErr((failed) => ({
          ...failed,
          message: `${service.name} was not updated, because its snapshot failed: ${failed.message}`,
          ...(failed.details?.reason === 'storage-feature' && {
            hint: prose`${failed.hint}. To update without a rollback point, set update.snapshot to false`,
          }),
        }))
    })
  }

  rollBack({id}: RollbackPoint): Promise<Result<void, Failure>> {
    return this.withGuest(async (guest) => {
      const rolled = await this.pve
        .service(SnapshotRollbackService)
        .plan(guest, id, true, {deletesSeries: true})
        .andThen((plan) => plan.apply(this.options))
      return rolled.map(() => undefined)
    })
  }

  rollbackEffects({id}: RollbackPoint): Promise<Result<RollbackEffects, Failure>> {
    return this.withGuest(async (guest) => {
      const plan = await this.pve.service(SnapshotRollbackService).plan(guest, id, true, {deletesSeries: true})
      return plan.map(({preview: {notes = [], seriesSnapshots, volumes}}) => {
        const why = 'because its storage rolls back only to the newest snapshot'
        const newer = seriesSnapshots === undefined ? [] : [`the newer ${seriesText(seriesSnapshots)}, ${why}`]
        return {
          planned: [
            ...newer.map((text) => `the rollback deletes ${text}`),
            ...volumeSteps(volumes),
            ...volumeWarnings(guest.type, volumes),
          ],
          notes: [...newer.map((text) => `The rollback deleted ${text}`), ...notes],
        }
      })
    })
  }

  rollbackPoints(): Promise<Result<readonly RollbackPoint[], Failure>> {
    return this.withGuest(async (guest) =>
      (await this.pve.service(SnapshotService).of(guest)).map(({set}) =>
        set.snapshots
          .flatMap(({createdAt, name, snapState}) => {
            const run = SNAPSHOT.exec(name)?.[1]
            return run === undefined || snapState !== undefined ? [] : [rollbackPointOf(run, createdAt)]
          })
          .sort((a, b) => b.time - a.time),
      ),
    )
  }

  deleteRollbackPoint({id}: RollbackPoint): Promise<Result<void, Failure>> {
    return this.withGuest((guest) => this.delete(guest, id, false))
  }

  private get options(): WaitOptions {
    return this.settings.waitOptions()
  }

  private async delete(guest: Guest, name: string, force: boolean): Promise<Result<void, Failure>> {
    const deleted = await this.pve
      .service(SnapshotDeleteService)
      .plan(guest, [name], {force, whenMissing: 'ignore'})
      .andThen((plan) => plan.apply(this.options))
    return deleted.map(() => undefined)
  }

  private async withGuest<T>(work: (guest: Guest) => PromiseLike<Result<T, Failure>>): Promise<Result<T, Failure>> {
    const guest = await this.found.find(...guestSelector(this.settings.service))
    return guest.isErr() ? err(guest.error) : work(guest.value)
  }

  /** Runs an update command inside the guest. If the update settings name a host, runs it there over SSH instead. */
  private async execute([command = '', ...args]: readonly string[]): Promise<Result<string, Failure>> {
    const {programs, update} = this.settings
    return update.host === undefined
      ? this.withGuest((guest) => this.inside.run(guest, [command, ...args]))
      : programs.run({command, args, host: update.host})
  }
}

function rollbackPointOf(run: string, createdAt: string | undefined, now = 0): RollbackPoint {
  return {id: MARK + run, run, time: createdAt === undefined ? now : Date.parse(createdAt)}
}
