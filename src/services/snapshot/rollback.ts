import {err, ok, type ResultAsync, type Result} from 'neverthrow'
import {asSavedValues} from '../../domain/backup/root-settings.js'
import {volumeFates, type VolumeFate} from '../../domain/backup/volume-fates.js'
import {detachedNotes, volumeWarnings} from '../../domain/backup/volume-text.js'
import {compact} from '../../domain/compact.js'
import {defined} from '../../domain/defined.js'
import {fail, isOutcomeUnknown, withDetails, type Failure} from '../../domain/failure.js'
import {commandTopic, guestLabel, type Guest} from '../../domain/guest.js'
import {guestCommand} from '../../domain/guest/native-command.js'
import {
  blockingSnapshots,
  newerThan,
  newestOnly,
  disksInSnapshot,
  lockObstacle,
  rollbackObstacle,
  templateObstacle,
} from '../../domain/snapshot/limits.js'
import {seriesText} from '../../domain/snapshot/series.js'
import {findSnapshotByName, type Snapshot} from '../../domain/snapshot/snapshot.js'
import {isHaRequest} from '../../domain/task/hand-off.js'
import {isGuestConsole} from '../../domain/task/locks.js'
import {homelab, prose, sentences, type Prose} from '../../domain/text/advice.js'
import {isGuestLockTimeout} from '../../repositories/failure.js'
import {SnapshotRepository} from '../../repositories/guest/snapshots.js'
import {NodeStorageRepository} from '../../repositories/storage/node-storages.js'
import {StorageRepository} from '../../repositories/storage/storages.js'
import {PowerOutcome} from '../guest/power-outcome.js'
import {PowerService} from '../guest/power.js'
import {checkCanRestart} from '../guest/quorum.js'
import {followingMigration} from '../lookup/follow-guest.js'
import {guestChange, type GuestChange} from '../lookup/guests.js'
import {type Plan, makePlan, type ApplyOptions} from '../operation/plan.js'
import {retryIfLocked} from '../operation/repeat.js'
import {checkDeadline, isTaskStillRunning, reportAnswer, type WaitOptions} from '../operation/wait-options.js'
import {Service} from '../service.js'
import {readHandedWork} from '../task/handed-work.js'
import {TaskService} from '../task/tasks.js'
import {SnapshotDeleteService} from './delete.js'
import {readSnapshotState, listSnapshots, startGuestTask, type SnapshotChange, type SnapshotState} from './shared.js'

const TASKS = {qemu: 'qmrollback', lxc: 'vzrollback'} as const
const POLL_MS = 500
/** How many times to check whether the server starts the guest, before we start it ourselves. */
const POLLS_BEFORE_START = 4

export interface RollbackPreview {
  readonly snapshot: string
  readonly createdAt?: string
  /** True if the guest runs after the rollback. */
  readonly start: boolean
  readonly volumes: readonly VolumeFate[]
  /** How to attach the volumes that the rollback detaches. */
  readonly notes?: readonly Prose[]
  /** The newer snapshots of series that are deleted first, because the storage requires it. */
  readonly seriesSnapshots?: readonly Pick<Snapshot, 'name' | 'series'>[]
}

/** The inputs of one rollback. */
interface Rollback {
  readonly guest: Guest
  /** Status of the guest before the rollback. */
  readonly status: string
  readonly snapshot: Snapshot
  /** True if the guest should run after the rollback. */
  readonly run: boolean
}

export interface RolledBack extends SnapshotChange, Pick<RollbackPreview, 'notes' | 'seriesSnapshots'> {
  readonly previousStatus: string
}

/** Rolls guests back to snapshots. Obstacles are found before the guest is stopped. */
export class SnapshotRollbackService extends Service {
  readonly #snapshots = this.pve.repository(SnapshotRepository)
  readonly #storages = this.pve.repository(NodeStorageRepository)
  readonly #tasks = this.pve.service(TaskService)
  readonly #power = this.pve.service(PowerService)

  /**
   * Finds what prevents the rollback before the guest is stopped.
   * @param start whether the guest runs afterwards; undefined: as it does now
   * @param deletesSeries deletes the newer snapshots of series, if nothing else prevents the rollback
   */
  plan(
    listed: Guest,
    name: string,
    start: boolean | undefined,
    {deletesSeries = false} = {},
  ): ResultAsync<Plan<RollbackPreview, RolledBack>, Failure> {
    return this.steps(async function* () {
      const state = yield* readSnapshotState(this.pve, listed)
      const {config, guest, set, status} = state
      const snapshot = yield* findSnapshotByName(guest, set, name)
      const refusal = templateObstacle(guest, config) ?? lockObstacle(guest, config)
      if (refusal !== undefined) return err(refusal)

      const saved = yield* this.#snapshots.config(guest, snapshot.name)
      const inTheWay = yield* await this.#checkStorages(state, snapshot, saved, deletesSeries)
      if (status !== 'stopped') yield* await checkCanRestart(this.pve, guest)

      const values = asSavedValues(config)
      const volumes = volumeFates({
        operation: 'rollback',
        type: guest.type,
        vmid: guest.vmid,
        current: {now: values, next: values},
        target: asSavedValues(saved),
      })
      const detached = detachedNotes(guest, volumes, saved)
      const notes = detached.length > 0 ? detached : undefined

      const run = start ?? status !== 'stopped'
      const {createdAt, ram} = snapshot
      const warnings = volumeWarnings(guest.type, volumes)
      if (ram && !run) warnings.push('the memory in the snapshot is discarded; to restore it, use --start')

      const deletions = inTheWay
        .toReversed()
        .map((newer) => guestCommand(guest.type, 'delsnapshot', [guest.vmid, newer.name], {}))
      const command = guestCommand(guest.type, 'rollback', [guest.vmid, snapshot.name], run ? {start: true} : {})
      return ok(
        makePlan({
          preview: defined({
            snapshot: snapshot.name,
            createdAt,
            start: run,
            volumes,
            notes,
            seriesSnapshots: listedOrAbsent(inTheWay),
          }),
          destructive: true,
          warnings,
          commands: [...deletions, command].map((line) => ({node: guest.node, command: line})),
          apply: (options) =>
            this.steps(async function* () {
              const deleted = deletesSeries ? yield* this.#deleteNewerSeries(guest, snapshot, saved, options) : []
              const done = yield* retryIfLocked(
                () => this.#rollback({guest, status, snapshot, run}, options),
                (failed) => isGuestLockTimeout(failed) && failed.details?.rolledBack !== true,
              ).mapErr((failed) =>
                deleted.length === 0
                  ? failed
                  : {...failed, message: `${failed.message} (already deleted: ${seriesText(deleted)})`},
              )
              return ok({...done, ...defined({notes, seriesSnapshots: listedOrAbsent(deleted)})})
            }),
        }),
      )
    })
  }

  /** Reads the snapshots again, because a series may have taken another one since the plan. Returns the deleted ones. */
  #deleteNewerSeries(
    guest: Guest,
    target: Snapshot,
    saved: SnapshotState['config'],
    options: ApplyOptions,
  ): ResultAsync<readonly Snapshot[], Failure> {
    return this.steps(async function* () {
      const set = yield* listSnapshots(this.pve, guest)
      if (!newerThan(set, target).some(({series}) => series !== undefined)) return ok([])

      const inTheWay = yield* await this.#checkStorages({guest, set}, target, saved, true)
      const names = inTheWay.map(({name}) => name).reverse()
      const deletion = yield* this.pve
        .service(SnapshotDeleteService)
        .plan(guest, names, {force: false, whenMissing: 'ignore'})
      yield* deletion.apply({...options, detach: false})
      return ok(inTheWay)
    })
  }

  /** Rolls back, and leaves the guest running or stopped as planned. */
  #rollback(plan: Rollback, waitOptions: ApplyOptions): ResultAsync<RolledBack, Failure> {
    return this.steps<RolledBack>(async function* () {
      const {guest, run, snapshot, status} = plan
      // The quorum may have been lost while the user confirmed the plan.
      if (status !== 'stopped') yield* await checkCanRestart(this.pve, guest)

      const {name} = snapshot
      const what = `rollback of ${guestLabel(guest)} to ${name}`
      const change = {...guestChange(guest, status, true), snapshot: name, previousStatus: status}
      const upid = yield* await startGuestTask(
        this.pve,
        guest,
        TASKS,
        (located) => this.#snapshots.rollback(located, name, run),
        waitOptions,
      )
      if (waitOptions.detach === true) return ok({...change, upid})

      const task = await this.#tasks.waitOk(upid, what, waitOptions)
      if (task.isErr() && isTaskStillRunning(task.error)) return err(task.error)
      if (task.isErr()) return err(await this.#afterFailure(plan, task.error))

      const after = await listSnapshots(this.pve, guest)
      if (after.isErr()) return err({...after.error, upid})
      if (after.value.parent !== name) {
        return fail('task-failed', `${what}: the task succeeded, but the guest was not rolled back`, {
          upid,
          details: {reason: 'not-rolled-back', vmid: guest.vmid, parent: after.value.parent},
        })
      }

      const settled = await this.#settle(plan, upid, waitOptions)
      if (settled.isErr()) return err(wrongStatusAfter(plan, settled.error))
      return ok({...change, status: settled.value, task: task.value})
    })
  }

  /**
   * Checks that the storages of the snapshot's disks allow the rollback. Storages that the login may not see are left
   * to the server's own checks. Returns the snapshots of series that must be deleted first.
   */
  async #checkStorages(
    {guest, set}: Pick<SnapshotState, 'guest' | 'set'>,
    target: Snapshot,
    saved: SnapshotState['config'],
    deletesSeries: boolean,
  ): Promise<Result<Snapshot[], Failure>> {
    const disks = disksInSnapshot(guest.type, saved)
    const needed = compact(disks.map(({storage}) => storage))
    const seen = await this.#storages
      .list(guest.node, [guest.type === 'qemu' ? 'images' : 'rootdir'], needed)
      .unwrapOr([])
    const unavailableDisk = disks.find(({storage}) =>
      seen.some((storageState) => storageState.storage === storage && !(storageState.enabled && storageState.active)),
    )
    if (unavailableDisk !== undefined) {
      return fail(
        'refused',
        `${guestLabel(guest)} cannot be rolled back to ${target.name}: the storage of ${unavailableDisk.key}, "${unavailableDisk.storage}", is not available on node ${guest.node}`,
        {
          hint: prose`To list the storages: ${homelab`proxmox storage list`}`,
          details: {
            reason: 'storage-not-on-node',
            vmid: guest.vmid,
            node: guest.node,
            storage: unavailableDisk.storage,
          },
        },
      )
    }

    const rules = (await this.pve.repository(StorageRepository).snapshotRules()).unwrapOr(new Map())
    const configs = new Map([[target.name, saved]])
    const isLimited = disks.some((disk) => {
      const rule = rules.get(disk.storage ?? '')
      return rule !== undefined && newestOnly(rule, disk)
    })
    for (const {name} of isLimited ? newerThan(set, target) : []) {
      const config = await this.#snapshots.config(guest, name)
      if (config.isErr()) return err(config.error)

      configs.set(name, config.value)
    }

    const blocking = blockingSnapshots(guest, set, target, configs, rules)
    const inTheWay = deletesSeries ? blocking.filter(({series}) => series !== undefined) : []
    const left = {...set, snapshots: set.snapshots.filter((snapshot) => !inTheWay.includes(snapshot))}
    const obstacle = rollbackObstacle(guest, left, target, configs, rules)
    return obstacle === undefined ? ok(inTheWay) : err(obstacle)
  }

  /** Adds the state of the guest to a failure: it stays stopped, and may be locked. */
  async #afterFailure({guest, status}: Rollback, failed: Failure): Promise<Failure> {
    const now = await readSnapshotState(this.pve, guest)
    if (now.isErr()) return failed

    const lock = now.value.config['lock']
    const stopped = status !== 'stopped' && now.value.status === 'stopped'
    const tool = commandTopic(guest.type)
    const steps: Prose[] = []
    if (lock !== undefined) {
      steps.push(
        prose`The guest is locked (${String(lock)}) and its disks may be inconsistent. Run: ${homelab`proxmox ${tool} unlock ${guest.vmid}`}, then roll back again`,
      )
    }

    if (stopped) {
      steps.push(
        prose`The guest was stopped for the rollback. To start it: ${homelab`proxmox ${tool} start ${guest.vmid}`}`,
      )
    }

    if (failed.hint !== undefined) steps.push(failed.hint)
    return {
      ...failed,
      ...(steps.length > 0 && {hint: sentences(...steps)}),
      details: {...failed.details, status: now.value.status, ...(lock !== undefined && {lock: String(lock)})},
    }
  }

  /**
   * Waits until the guest has the planned status. The server starts it in a separate task, and reports neither that
   * task nor its failure. If the snapshot includes the memory, the VM is always started.
   */
  async #settle(plan: Rollback, upid: string, waitOptions: WaitOptions): Promise<Result<string, Failure>> {
    const {guest, run} = plan
    const {clock, cluster, guests} = this
    const what = `${guestLabel(guest)} to be ${run ? 'running' : 'stopped'}`
    for (let idlePolls = 0; ; idlePolls++) {
      const now = await followingMigration(cluster, guest, (located) => guests.status(located))
      reportAnswer(waitOptions, what, now)
      if (now.isErr() && !isOutcomeUnknown(now.error)) return err(now.error)
      if (now.isOk() && (now.value === 'stopped') !== run) return ok(now.value)

      const hasWaited = run ? await this.#waitForStartTask(guest, waitOptions) : ok(false)
      if (hasWaited.isErr()) return err(hasWaited.error)
      if (hasWaited.value || now.isErr()) idlePolls = 0

      const waitFailure = checkDeadline(waitOptions, clock, what)
      if (waitFailure !== undefined) return err(waitFailure)

      if (now.isOk() && (!run || idlePolls >= POLLS_BEFORE_START)) {
        const changed = await this.#reachStatus(plan, upid, waitOptions)
        return changed.map((change) => change.status)
      }

      if (!hasWaited.value) await clock.sleep(waitOptions.pollIntervalMs ?? POLL_MS, waitOptions.signal)
    }
  }

  /** Starts or stops the guest, unless the rollback has asked HA to start it. HA takes 10 to 20 seconds for that. */
  async #reachStatus(
    {guest, run, status}: Rollback,
    upid: string,
    waitOptions: WaitOptions,
  ): Promise<Result<GuestChange, Failure>> {
    const start = run ? (await readHandedWork(this.pve, upid).unwrapOr(undefined))?.attempt : undefined
    if (start === undefined || !isHaRequest(start.type) || start.state === 'failed') {
      return this.#power.power(run ? 'start' : 'stop', {...guest, status: status as Guest['status']}, {}, waitOptions)
    }

    const action = {guest, goals: ['running'], what: `start of ${guestLabel(guest)}`, upid: start.upid, haManaged: true}
    return this.pve.service(PowerOutcome).wait(action, waitOptions)
  }

  /** Waits for the task in which the server starts the guest. Returns false if none is running. */
  async #waitForStartTask(guest: Guest, waitOptions: WaitOptions): Promise<Result<boolean, Failure>> {
    const active = (await this.taskList.list(guest.node, {vmid: guest.vmid, source: 'active'})).unwrapOr([])
    const starting = active.find(({state, type}) => state === 'running' && !isGuestConsole(type))
    if (starting === undefined) return ok(false)

    const ended = await this.#tasks.wait(starting.upid, `start of ${guestLabel(guest)}`, waitOptions)
    return ended.map(() => true)
  }
}

function listedOrAbsent(snapshots: readonly Snapshot[]): RollbackPreview['seriesSnapshots'] {
  return snapshots.length === 0 ? undefined : snapshots.map(({name, series}) => defined({name, series}))
}

/** The failure for a guest that was rolled back, but could not be started or stopped afterwards. */
function wrongStatusAfter({guest, run, snapshot: {name}}: Rollback, cause: Failure): Failure {
  const verdict = isOutcomeUnknown(cause) ? 'it is unknown whether it is' : 'is not'
  const wanted = run ? 'running' : 'stopped'
  const message = `${guestLabel(guest)} was rolled back to ${name}, but ${verdict} ${wanted}: ${cause.message}`
  return withDetails({...cause, message}, {rolledBack: true, snapshot: name})
}
