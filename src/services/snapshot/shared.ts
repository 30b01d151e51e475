import {ResultAsync, type Result} from 'neverthrow'
import type {Failure} from '../../domain/failure.js'
import type {Guest, GuestType} from '../../domain/guest.js'
import type {SnapshotSet} from '../../domain/snapshot/snapshot.js'
import {GuestRepository} from '../../repositories/guest/guests.js'
import {SnapshotRepository} from '../../repositories/guest/snapshots.js'
import type {Pve} from '../../repositories/pve.js'
import {followingMigration} from '../lookup/follow-guest.js'
import type {GuestChange} from '../lookup/guests.js'
import {Inventory} from '../lookup/inventory.js'
import {knownTasks, startTask} from '../operation/repeat.js'
import type {WaitOptions} from '../operation/wait-options.js'

/** Result of changing a guest's snapshot. */
export interface SnapshotChange extends GuestChange {
  readonly snapshot: string
}

/** The current state of a guest on its current node. */
export interface SnapshotState {
  readonly guest: Guest
  readonly config: Readonly<Record<string, unknown>>
  /** `running`, `stopped`, `paused`, … */
  readonly status: string
  readonly set: SnapshotSet
}

/**
 * Reads a guest's configuration, status and snapshots, and follows a migrated guest. Fails with `not-found` if the
 * guest was deleted. Passes on the failures of API requests.
 */
export function readSnapshotState(pve: Pve, listed: Guest): ResultAsync<SnapshotState, Failure> {
  const guests = pve.repository(GuestRepository)
  const snapshots = pve.repository(SnapshotRepository)
  return followingMigration(pve.repository(Inventory), listed, (guest) =>
    ResultAsync.combine([guests.config(guest), guests.status(guest), snapshots.list(guest)] as const).map(
      ([config, status, set]) => ({guest, config, status, set}),
    ),
  )
}

/**
 * Lists the snapshots of a guest, and follows a migrated guest. Fails with `not-found` if the guest was deleted. Passes
 * on the failures of API requests.
 */
export function listSnapshots(pve: Pve, guest: Guest): ResultAsync<SnapshotSet, Failure> {
  return followingMigration(pve.repository(Inventory), guest, (at) => pve.repository(SnapshotRepository).list(at))
}

/**
 * Starts a task for a guest and returns the UPID; follows a migrated guest. Fails with `not-found` if the guest was
 * deleted, or like `startTask`.
 */
export async function startGuestTask(
  pve: Pve,
  guest: Guest,
  types: Readonly<Record<GuestType, string>>,
  send: (guest: Guest) => ResultAsync<string, Failure>,
  {signal}: WaitOptions,
): Promise<Result<string, Failure>> {
  const task = {node: guest.node, vmid: guest.vmid, type: types[guest.type]}
  const known = await knownTasks(pve, task)
  return startTask(pve, {...task, known}, () => followingMigration(pve.repository(Inventory), guest, send), {signal})
}
