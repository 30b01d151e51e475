import {errAsync, okAsync, type ResultAsync} from 'neverthrow'
import {defined} from '../../domain/defined.js'
import {failure, type Failure} from '../../domain/failure.js'
import {guestLabel, type Guest} from '../../domain/guest.js'
import {isGuestNotOnNode} from '../../repositories/failure.js'

import type {ClusterResources} from '../../domain/cluster/resources.js'
import type {Inventory} from './inventory.js'

/**
 * Looks up a guest's current node. Fails with `not-found` if the guest was deleted, even if a new guest on another node
 * has its VMID. Passes on the failures of API requests.
 */
export function locateGuest(cluster: Inventory, guest: Guest): ResultAsync<Guest, Failure> {
  const {name, type, vmid} = guest
  const find = ({guests}: ClusterResources) =>
    guests.find((candidate) => candidate.vmid === vmid && candidate.type === type)
  return cluster.resources('vm').andThen((resources) => {
    const now = find(resources)
    if (now === undefined) return errAsync(vanished(guest))
    if (now.node === guest.node || name === undefined) return okAsync({...now, ...defined({name})})
    return cluster.current({type, names: [String(vmid)]}).andThen((current) => {
      const currentGuest = find(current) ?? now
      return (currentGuest.name ?? name) === name ? okAsync({...currentGuest, name}) : errAsync(vanished(guest))
    })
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
