import {err, ok, ResultAsync, type Result} from 'neverthrow'
import {defined} from '../../domain/defined.js'
import {fail, failure, type Failure} from '../../domain/failure.js'
import {findGuestsByName, guestLabel, type Guest} from '../../domain/guest.js'
import {guestCommand} from '../../domain/guest/native-command.js'
import {lockObstacle, unlockCommand} from '../../domain/snapshot/limits.js'
import {decidePruning, type PruneDecision, type PruneRequest} from '../../domain/snapshot/pruning.js'
import {findSnapshotByName, type Snapshot, type SnapshotSet} from '../../domain/snapshot/snapshot.js'
import type {TaskReport} from '../../domain/task/task.js'
import {homelab, prose, sentences, type Prose} from '../../domain/text/advice.js'
import {isTimeZone} from '../../domain/time/zone.js'
import {isGuestLockTimeout, isLockTimeout} from '../../repositories/failure.js'
import {SnapshotRepository} from '../../repositories/guest/snapshots.js'
import {NodeRepository} from '../../repositories/node/nodes.js'
import {guestChange, type GuestChange} from '../lookup/guests.js'
import {type Plan, makePlan, type ApplyOptions} from '../operation/plan.js'
import {retryIfLocked} from '../operation/repeat.js'
import {isTaskStillRunning, type WaitOptions} from '../operation/wait-options.js'
import {Service} from '../service.js'
import {TaskService} from '../task/tasks.js'
import {readSnapshotState, listSnapshots, startGuestTask, type SnapshotState} from './shared.js'

const TASKS = {qemu: 'qmdelsnapshot', lxc: 'vzdelsnapshot'} as const

export interface SnapshotDeletion {
  /** Names, in the order of their deletion. */
  readonly delete: readonly string[]
  /** Requested snapshots that do not exist. */
  readonly missing?: readonly string[]
}

/** What a retention policy decides about each snapshot. */
interface SnapshotPruning extends SnapshotDeletion {
  readonly decisions: readonly PruneDecision[]
}

/** The inputs of one snapshot deletion. */
interface Removal {
  readonly state: SnapshotState
  readonly remove: readonly Snapshot[]
  readonly force: boolean
}

export interface DeletedSnapshots extends GuestChange {
  readonly deleted: readonly string[]
}

/** Whether requested snapshots that do not exist are a failure. */
type WhenMissing = 'fail' | 'ignore'

/** Deletes snapshots, by name or with a retention policy. */
export class SnapshotDeleteService extends Service {
  readonly #snapshots = this.pve.repository(SnapshotRepository)
  readonly #tasks = this.pve.service(TaskService)
  readonly #serverClock = this.pve.serverClock
  readonly #nodes = this.pve.repository(NodeRepository)

  /**
   * Fails with `usage` if one of several snapshot names is a guest, and no snapshot of `owner`. `snapshot create` takes
   * several guests, so a script may list them here too, and `--if-exists` would silently skip all but the first.
   * @param owner name or VMID of the guest, which need not exist
   */
  checkNames(owner: string, names: readonly string[]): ResultAsync<void, Failure> {
    return this.#guestsAmong(names, (guests) => findGuestsByName(guests, owner)).andThen((otherGuests) =>
      otherGuests.length === 0 ? ok() : err(guestsAmongSnapshots(owner, otherGuests, names)),
    )
  }

  /** Like `checkNames`, for guests that `-l` or `--all` has selected. A guest's name would not narrow that selection. */
  checkSelection(selected: readonly Guest[], names: readonly string[]): ResultAsync<void, Failure> {
    return this.#guestsAmong(names, () => selected).andThen((named) => {
      if (named[0] === undefined) return ok()

      const snapshots = names.filter((name) => !named.includes(name))
      const command = homelab`proxmox snapshot delete ${named[0]} ${snapshots.length === 0 ? 'SNAPSHOT' : snapshots}`
      return fail(
        'usage',
        `"${named[0]}" is a guest, but with -l or --all every word is a snapshot; nothing was deleted`,
        {
          hint: prose`To delete only the snapshots of that guest: ${command}`,
        },
      )
    })
  }

  /** Returns those of several words that name a guest, and no snapshot of the owners. */
  #guestsAmong(
    names: readonly string[],
    ownersIn: (guests: readonly Guest[]) => readonly Guest[],
  ): ResultAsync<string[], Failure> {
    return this.steps(async function* () {
      if (names.length < 2) return ok([])

      const {guests} = yield* this.cluster.current({})
      let named = names.filter((name) => findGuestsByName(guests, name).length > 0)
      for (const guest of ownersIn(guests)) {
        if (named.length === 0) break

        const snapshots = yield* listSnapshots(this.pve, guest)
        named = named.filter((name) => !has(snapshots, name))
      }

      return ok(named)
    })
  }

  /** @param force removes a snapshot from the configuration even if its storage fails to delete it */
  plan(
    listed: Guest,
    names: readonly string[],
    {force, whenMissing}: {readonly force: boolean; readonly whenMissing: WhenMissing},
  ): ResultAsync<Plan<SnapshotDeletion, DeletedSnapshots>, Failure> {
    return this.steps(async function* () {
      const state = yield* readSnapshotState(this.pve, listed)
      const remove: Snapshot[] = []
      const missing: string[] = []
      for (const name of new Set(names)) {
        const found = findSnapshotByName(state.guest, state.set, name)
        if (found.isErr() && whenMissing === 'ignore') missing.push(name)
        else remove.push(yield* found)
      }

      return this.#planRemoval({state, remove, force}, missing.length > 0 ? {missing} : {})
    })
  }

  /** Plans the deletion of all snapshots that a series has taken of a guest. */
  planSeries(
    listed: Guest,
    series: string,
    force: boolean,
  ): ResultAsync<Plan<SnapshotDeletion, DeletedSnapshots>, Failure> {
    return readSnapshotState(this.pve, listed).andThen((state) => {
      const remove = state.set.snapshots.filter((snapshot) => snapshot.series === series)
      return this.#planRemoval({state, remove, force}, {})
    })
  }

  /**
   * @param timeZone time zone for hours, days and weeks; default: that of the guest's node
   * @param fallbackZone used if the node's time zone is unknown
   */
  planPruning(
    listed: Guest,
    request: PruneRequest,
    {timeZone, fallbackZone}: {readonly timeZone?: string | undefined; readonly fallbackZone: string},
  ): ResultAsync<Plan<SnapshotPruning, DeletedSnapshots>, Failure> {
    return this.steps(async function* () {
      const state = yield* readSnapshotState(this.pve, listed)
      const nodeZone = await this.#readTimeZone(state.guest.node)
      const zone = timeZone ?? nodeZone ?? fallbackZone
      const decisions = decidePruning(state.set.snapshots, request, this.#serverClock.now(), zone)
      const remove = decisions.flatMap(({mark, snapshot}) => (mark === 'remove' ? [snapshot] : []))
      return this.#planRemoval({state, remove, force: false}, {decisions})
    })
  }

  #planRemoval<More extends object>(
    removal: Removal,
    more: More,
  ): Result<Plan<More & SnapshotDeletion, DeletedSnapshots>, Failure> {
    const {force, state, remove} = removal
    const {config, guest} = state
    const refusal = remove.length === 0 ? undefined : lockObstacle(guest, config)
    if (refusal !== undefined) return err(refusal)
    return ok(
      makePlan({
        preview: {delete: remove.map(({name}) => name), ...more},
        changes: remove.length > 0,
        destructive: true,
        commands: remove.map(({name}) => ({
          node: guest.node,
          command: guestCommand(guest.type, 'delsnapshot', [guest.vmid, name], force ? {force} : {}),
        })),
        apply: (options) => new ResultAsync(this.#delete(removal, options)),
      }),
    )
  }

  /**
   * Deletes snapshots one after another, because each deletion locks the guest, and stops at the first failure. A snapshot counts
   * as deleted if it is no longer in the list.
   */
  async #delete(
    {force, state: {guest, status}, remove}: Removal,
    waitOptions: ApplyOptions,
  ): Promise<Result<DeletedSnapshots, Failure>> {
    const change = guestChange(guest, status, remove.length > 0)
    const [first] = remove
    if (first === undefined) return ok({...change, deleted: []})
    if (waitOptions.detach === true) {
      const sent = await this.#send(guest, first.name, force, waitOptions)
      return sent.map((upid) => ({...change, deleted: [first.name], upid}))
    }

    const deleted: string[] = []
    const tasks: TaskReport[] = []
    for (const {name} of remove) {
      const done = await retryIfLocked(() => this.#deleteOne(guest, name, force, waitOptions), isGuestLockTimeout)
      if (done.isErr()) return err(deleted.length === 0 ? done.error : withDeletedNames(done.error, deleted))

      deleted.push(name)
      if (done.value !== undefined) tasks.push(done.value)
    }

    const task = tasks.find(({outcome}) => outcome === 'warnings') ?? tasks.at(-1)
    const statusAfter = await this.guests.status(guest).unwrapOr('unknown')
    return ok({...change, status: statusAfter, deleted, ...(task !== undefined && {task})})
  }

  async #deleteOne(
    guest: Guest,
    name: string,
    force: boolean,
    waitOptions: WaitOptions,
  ): Promise<Result<TaskReport | undefined, Failure>> {
    const what = `deletion of the snapshot ${name} of ${guestLabel(guest)}`
    const sent = await this.#send(guest, name, force, waitOptions)
    if (sent.isErr()) {
      // If the response was lost, the list shows whether the snapshot was deleted.
      const after = sent.error.kind === 'outcome-unknown' ? await listSnapshots(this.pve, guest) : undefined
      return after?.isOk() === true && !has(after.value, name) ? ok(undefined) : err(sent.error)
    }

    const task = await this.#tasks.waitOk(sent.value, what, waitOptions)
    if (task.isErr() && isTaskStillRunning(task.error)) return err(task.error)

    const after = await readSnapshotState(this.pve, guest)
    if (after.isErr()) return err(task.isErr() ? task.error : {...after.error, upid: sent.value})

    const left = after.value.set.snapshots.find((snapshot) => snapshot.name === name)
    const lock = after.value.config['lock']
    if (task.isErr()) return err(withRemedy(guest, name, task.error, left, lock, force))
    if (left === undefined) return ok(task.value)

    const failed = failure('task-failed', `${what}: the task succeeded, but the snapshot still exists`, {
      upid: sent.value,
      details: {reason: 'snapshot-left'},
    })
    return err(withRemedy(guest, name, failed, left, lock, force))
  }

  #send(guest: Guest, name: string, force: boolean, waitOptions: WaitOptions): Promise<Result<string, Failure>> {
    return startGuestTask(
      this.pve,
      guest,
      TASKS,
      (located) => this.#snapshots.delete(located, name, force),
      waitOptions,
    )
  }

  async #readTimeZone(node: string): Promise<string | undefined> {
    const zone = (await this.#nodes.timeZone(node)).unwrapOr(undefined)
    return zone !== undefined && isTimeZone(zone) ? zone : undefined
  }
}

function has({snapshots}: SnapshotSet, name: string): boolean {
  return snapshots.some((snapshot) => snapshot.name === name)
}

function guestsAmongSnapshots(owner: string, otherGuests: readonly string[], names: readonly string[]): Failure {
  const selectors = [owner, ...otherGuests].flatMap((word) => ['-l', `${/^\d+$/.test(word) ? 'vmid' : 'name'}=${word}`])
  const snapshots = names.filter((name) => !otherGuests.includes(name))
  const words = [...selectors, ...(snapshots.length === 0 ? ['SNAPSHOT'] : snapshots)]
  return failure('usage', `"${otherGuests[0]}" is a guest, not a snapshot of ${owner}; nothing was deleted`, {
    hint: prose`To delete snapshots of several guests, select them with -l: ${homelab`proxmox snapshot delete ${words}`}`,
  })
}

function withDeletedNames(failed: Failure, deleted: readonly string[]): Failure {
  return {
    ...failed,
    message: `${failed.message} (already deleted: ${deleted.join(', ')})`,
    details: {...failed.details, deleted: [...deleted]},
  }
}

/** Adds how to remove a snapshot whose deletion has failed: Proxmox VE leaves it incomplete, and often the guest locked. */
function withRemedy(
  guest: Guest,
  name: string,
  failed: Failure,
  left: Snapshot | undefined,
  lock: unknown,
  forced: boolean,
): Failure {
  const again = homelab`proxmox snapshot delete ${guest.vmid} ${name} --force`
  const lockName = lock === undefined ? undefined : String(lock)
  const steps: Prose[] = []
  if (lockName !== undefined) {
    steps.push(prose`The guest is still locked (${lockName}); once no task is using it: ${unlockCommand(guest)}`)
  }

  // With --force, Proxmox VE would delete the snapshot in the middle of a replication.
  if (left !== undefined && !forced && !isLockTimeout(failed)) {
    steps.push(prose`To remove it from the configuration anyway: ${again}`)
  }

  if (failed.hint !== undefined) steps.push(failed.hint)
  return {
    ...failed,
    ...(steps.length > 0 && {hint: sentences(...steps)}),
    details: {
      ...failed.details,
      snapshot: name,
      ...defined({snapState: left?.snapState, lock: lockName}),
    },
  }
}
