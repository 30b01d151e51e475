import {err, ok, okAsync, type Result, type ResultAsync} from 'neverthrow'
import {defined} from '../../domain/defined.js'
import {failure, type Failure} from '../../domain/failure.js'
import {guestLabel, type Guest} from '../../domain/guest.js'
import {guestCommand} from '../../domain/guest/native-command.js'
import {
  lockObstacle,
  memoryObstacle,
  memoryStorage,
  noSnapshots,
  templateObstacle,
  unlockCommand,
} from '../../domain/snapshot/limits.js'
import {
  describeSnapshot,
  recurs,
  snapshotName,
  type SnapshotSet,
  type Snapshot,
} from '../../domain/snapshot/snapshot.js'
import type {TaskReport} from '../../domain/task/task.js'
import {homelab, prose, sentences} from '../../domain/text/advice.js'
import {formatSize} from '../../domain/text/size.js'
import type {ZonedTime} from '../../domain/time/zone.js'
import {MIB} from '../../domain/units.js'
import {isGuestLockTimeout} from '../../repositories/failure.js'
import {SnapshotRepository} from '../../repositories/guest/snapshots.js'
import {NodeStorageRepository} from '../../repositories/storage/node-storages.js'
import {StorageRepository} from '../../repositories/storage/storages.js'
import {guestChange} from '../lookup/guests.js'
import {type Plan, makePlan, type ApplyOptions} from '../operation/plan.js'
import {retryIfLocked} from '../operation/repeat.js'
import {isTaskStillRunning} from '../operation/wait-options.js'
import {Service} from '../service.js'
import {TaskService} from '../task/tasks.js'
import {readSnapshotState, startGuestTask, type SnapshotChange, type SnapshotState} from './shared.js'

const TASKS = {qemu: 'qmsnapshot', lxc: 'vzsnapshot'} as const

/** The requested kind of snapshot. */
interface SnapshotRequest {
  /** A name, or a pattern for one. */
  readonly name: string
  readonly description?: string
  /** Include the memory: `required` fails if that is not possible, `possible` then leaves it out. */
  readonly ram: 'no' | 'possible' | 'required'
  /** True if `snapshot prune` may delete the snapshot. Default: if its name contains the date or time. */
  readonly automatic?: boolean
  /** Accept a complete snapshot with this name, and change nothing. */
  readonly keepExisting?: boolean
}

export interface SnapshotPreview {
  /** Present if an existing snapshot is kept. */
  readonly changed?: false
  readonly snapshot: string
  readonly ram: boolean
  readonly automatic: boolean
}

/** The values to send for a new snapshot. */
type NewSnapshot = Pick<Snapshot, 'automatic' | 'description' | 'name' | 'ram'>

export interface CreatedSnapshot extends SnapshotChange {
  readonly ram: boolean
  readonly automatic: boolean
  readonly createdAt?: string
}

/** Creates snapshots, after checking everything that Proxmox VE would only refuse in its task. */
export class SnapshotCreateService extends Service {
  readonly #snapshots = this.pve.repository(SnapshotRepository)
  readonly #storages = this.pve.repository(NodeStorageRepository)
  readonly #tasks = this.pve.service(TaskService)

  /** Plans a snapshot, and refuses in advance what would make the task fail. */
  plan(
    listed: Guest,
    request: SnapshotRequest,
    now: ZonedTime,
  ): ResultAsync<Plan<SnapshotPreview, CreatedSnapshot>, Failure> {
    return this.steps(async function* () {
      const name = yield* snapshotName(request.name, listed, now)
      const state = yield* readSnapshotState(this.pve, listed)
      const {config, guest, set, status} = state
      const existing = set.snapshots.find((snapshot) => snapshot.name === name)
      if (request.keepExisting === true && existing !== undefined && existing.snapState === undefined) {
        return ok(planToKeep(guest, status, existing))
      }

      const ramFailure = memoryObstacle(guest, config, status)
      if (request.ram === 'required' && ramFailure !== undefined) return err(ramFailure)

      const ram = request.ram !== 'no' && ramFailure === undefined
      const refusal = await this.#obstacle(state, name, ram)
      if (refusal !== undefined) return err(refusal)

      const automatic = request.automatic ?? recurs(request.name)
      const description = describeSnapshot(request.description, automatic)
      const snapshot = defined({name, ram, automatic, description})
      const flags = defined({description, vmstate: ram || undefined})
      const current = {...guest, status: status as Guest['status']}
      return ok(
        makePlan({
          preview: {snapshot: name, ram, automatic},
          commands: [{node: guest.node, command: guestCommand(guest.type, 'snapshot', [guest.vmid, name], flags)}],
          apply: (options) => retryIfLocked(() => this.#create(current, snapshot, options), isGuestLockTimeout),
        }),
      )
    })
  }

  #create(
    guest: Guest,
    {automatic, description, name, ram}: NewSnapshot,
    waitOptions: ApplyOptions,
  ): ResultAsync<CreatedSnapshot, Failure> {
    return this.steps<CreatedSnapshot>(async function* () {
      const change = {...guestChange(guest, guest.status, true), snapshot: name, ram, automatic}
      const upid = yield* await startGuestTask(
        this.pve,
        guest,
        TASKS,
        (located) => this.#snapshots.create(located, {name, ram, ...(description !== undefined && {description})}),
        waitOptions,
      )
      if (waitOptions.detach === true) return ok({...change, upid})

      const {snapshot, status, task} = yield* await this.#waitAndVerify(guest, name, upid, waitOptions)
      return ok({
        ...change,
        status,
        ram: snapshot.ram,
        automatic: snapshot.automatic,
        ...defined({createdAt: snapshot.createdAt}),
        task,
      })
    })
  }

  /** Succeeds only if the snapshot exists and is complete. */
  async #waitAndVerify(
    guest: Guest,
    name: string,
    upid: string,
    waitOptions: ApplyOptions,
  ): Promise<Result<{snapshot: Snapshot; status: string; task: TaskReport}, Failure>> {
    const what = `snapshot ${name} of ${guestLabel(guest)}`
    const task = await this.#tasks.waitOk(upid, what, waitOptions)
    if (task.isErr() && isTaskStillRunning(task.error)) return err(task.error)

    const after = await readSnapshotState(this.pve, guest)
    if (after.isErr()) return err(task.isErr() ? task.error : {...after.error, upid})

    const {set, status} = after.value
    if (task.isErr()) return err(withRemains(guest, name, task.error, set))

    const snapshot = set.snapshots.find((candidate) => candidate.name === name)
    if (snapshot === undefined || snapshot.snapState !== undefined) {
      const message = `${what}: the task succeeded, but the snapshot is missing or incomplete`
      const failed = failure('task-failed', message, {upid, details: {reason: 'snapshot-missing'}})
      return err(withRemains(guest, name, failed, set))
    }

    return ok({snapshot, status, task: task.value})
  }

  async #obstacle(state: SnapshotState, name: string, ram: boolean): Promise<Failure | undefined> {
    const {config, guest, set} = state
    const known = templateObstacle(guest, config) ?? nameTaken(guest, set, name) ?? lockObstacle(guest, config)
    if (known !== undefined) return known

    const possible = await this.#snapshots.hasFeature(guest)
    if (possible.isErr()) return possible.error
    if (!possible.value) {
      const rules = await this.pve.repository(StorageRepository).snapshotRules()
      return noSnapshots(guest, config, rules.unwrapOr(new Map()))
    }

    return ram ? this.#checkMemorySpace(guest, config) : undefined
  }

  /** The failure if there is not enough space for the memory. Storages that the login may not see are left to the server's own checks. */
  async #checkMemorySpace(guest: Guest, config: Readonly<Record<string, unknown>>): Promise<Failure | undefined> {
    const storage = memoryStorage(config, await this.#storages.assumed(guest.node).unwrapOr([]))
    const states = await this.#storages.listIncluding(guest.node, storage).unwrapOr([])
    const state = states.find((storageState) => storageState.storage === storage)
    if (state === undefined) return undefined

    const memory = (Number.parseInt(String(config['memory'] ?? '512').replace('current=', ''), 10) || 0) * MIB
    const details = {vmid: guest.vmid, node: guest.node, storage}
    const cannot = `the memory of ${guestLabel(guest)} cannot be stored on "${storage}"`
    if (!state.enabled || !state.active) {
      return failure('refused', `${cannot}, which is not available on node ${guest.node}`, {
        hint: prose`Omit --ram, or choose another storage: ${homelab`proxmox vm config set ${guest.vmid} vmstatestorage=STORAGE`}`,
        details: {...details, reason: 'storage-not-on-node'},
      })
    }

    return state.freeBytes !== undefined && state.freeBytes < memory
      ? failure('no-capacity', `${cannot}: needs ${formatSize(memory)}, free ${formatSize(state.freeBytes)}`, {
          hint: prose`Omit --ram, free up space, or choose another storage: ${homelab`proxmox vm config set ${guest.vmid} vmstatestorage=STORAGE`}`,
          details: {...details, reason: 'storage-full', neededBytes: memory, freeBytes: state.freeBytes},
        })
      : undefined
  }
}

function planToKeep(
  guest: Guest,
  status: string,
  {automatic, name, ram}: Snapshot,
): Plan<SnapshotPreview, CreatedSnapshot> {
  const preview = {snapshot: name, ram, automatic, changed: false} as const
  return makePlan({preview, changes: false, apply: () => okAsync({...guestChange(guest, status, false), ...preview})})
}

function nameTaken(guest: Guest, {snapshots}: SnapshotSet, name: string): Failure | undefined {
  const existing = snapshots.find((snapshot) => snapshot.name === name)
  if (existing === undefined) return undefined
  return failure('already-exists', `${guestLabel(guest)} already has a snapshot "${name}"`, {
    hint: prose`Choose another name, or delete it: ${homelab`proxmox snapshot delete ${guest.vmid} ${name}`}`,
    details: {
      reason: 'snapshot-exists',
      vmid: guest.vmid,
      snapshot: name,
      ...(existing.createdAt !== undefined && {createdAt: existing.createdAt}),
    },
  })
}

/** Adds what is left of a failed snapshot, and how to remove it. */
function withRemains(guest: Guest, name: string, failed: Failure, {snapshots}: SnapshotSet): Failure {
  const left = snapshots.find((snapshot) => snapshot.name === name)
  if (left?.snapState === undefined) return failed
  return {
    ...failed,
    hint: sentences(
      prose`An incomplete snapshot remains. If the guest is locked, unlock it: ${unlockCommand(guest)}; then delete it: ${homelab`proxmox snapshot delete ${guest.vmid} ${name} --force`}`,
      failed.hint,
    ),
    details: {...failed.details, snapshot: name, snapState: left.snapState},
  }
}
