import {err, errAsync, ok, safeTry, type ResultAsync} from 'neverthrow'
import type {ClusterResources} from '../../domain/cluster/resources.js'
import {defined} from '../../domain/defined.js'
import {failure, type Failure} from '../../domain/failure.js'
import {guestLabel, type Guest} from '../../domain/guest.js'
import {isGuestNotOnNode} from '../../repositories/failure.js'
import type {Inventory} from './inventory.js'

/**
 * Looks up a guest's current node. Fails with `not-found` if the guest was deleted, even if a new guest on another node
 * has its VMID. Passes on the failures of API requests.
 */
export function locateGuest(cluster: Inventory, guest: Guest): ResultAsync<Guest, Failure> {
  const {name, type, vmid} = guest
  const find = ({guests}: ClusterResources) =>
    guests.find((candidate) => candidate.vmid === vmid && candidate.type === type)

  return safeTry<Guest, Failure>(async function* () {
    const listed = find(yield* cluster.resources('vm'))
    if (listed === undefined) return err(vanished(guest))
    if (listed.node === guest.node || name === undefined) return ok({...listed, ...defined({name})})

    const current = find(yield* cluster.current({type, names: [String(vmid)]})) ?? listed
    const isSameGuest = current.name === undefined || current.name === name
    return isSameGuest ? ok({...current, name}) : err(vanished(guest))
  })
}

/**
 * Sends a request about a guest, and repeats it once on the new node if the guest was migrated. Use it only for reads,
 * and for requests that do nothing on the wrong node.
 * Fails with the failure of `act`, or with `not-found` if the guest was deleted.
 */
export function followingMigration<T>(
  cluster: Inventory,
  guest: Guest,
  act: (guest: Guest) => ResultAsync<T, Failure>,
): ResultAsync<T, Failure> {
  return act(guest).orElse((failed) =>
    isGuestNotOnNode(failed)
      ? locateGuest(cluster, guest).andThen((now) => (now.node === guest.node ? errAsync(failed) : act(now)))
      : errAsync(failed),
  )
}

function vanished(guest: Guest): Failure {
  return failure('not-found', `${guestLabel(guest)} no longer exists`, {
    details: {reason: 'vanished', vmid: guest.vmid, node: guest.node},
  })
}
