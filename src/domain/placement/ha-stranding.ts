import {ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../failure.js'
import type {DiskNeed, PlacementFacts, PlacementGuest} from './facts.js'
import {findNodeAffinity} from './ha-rules.js'
import {isReplicated, PlaceIndex} from './reach.js'

type HaCandidate = Pick<PlacementGuest, 'node' | 'replicaNodes' | 'vmid'>

export const STRANDING_ADVICE =
  'Use shared storage, replicate the disks, or limit the guest to the nodes that have them with a strict HA rule'

/** True if HA moves a guest in this state to another node when its node fails. From ha-manager(1). */
export function isRecoveredByHa(state: string | undefined): boolean {
  return state !== 'disabled' && state !== 'ignored'
}

/**
 * Explains how HA could move a guest away from its disks; undefined if it cannot. HA ignores storages when it recovers
 * a guest, and cannot move it back (seen on Proxmox VE 9.2). Fails with `permission` if a disk's storage is not listed.
 */
export function strandingRisk(
  guest: HaCandidate,
  disks: readonly DiskNeed[],
  facts: PlacementFacts,
): Result<string | undefined, Failure> {
  const targets = recoveryNodes(guest, facts)
  if (targets.length === 0) return ok(undefined)

  const index = new PlaceIndex(facts)
  const attached = disks.filter(({key, kind}) => kind === 'disk' && !key.startsWith('unused'))
  const unshared = attached.filter(({storage}) => !index.isShared(storage))
  const hidden = unshared.filter((disk) => !facts.storages.some(({storage}) => storage === disk.storage))
  for (const disk of unshared) {
    const withoutReplica = targets.filter((node) => !isReplicated(guest, disk, index, node))
    if (withoutReplica.length > 0 && !hidden.includes(disk)) {
      return ok(`${disk.key} is on local storage ${disk.storage} and is not replicated to ${withoutReplica.join(', ')}`)
    }
  }

  const [unknown] = hidden
  if (unknown === undefined) return ok(undefined)
  return fail('permission', `storage ${unknown.storage} is not visible to this login`)
}

/** The nodes that HA chooses from if the guest's node fails. Offline nodes count, because they may be back by then. */
function recoveryNodes(guest: HaCandidate, {nodes, rules}: PlacementFacts): string[] {
  const others = nodes.map(({node}) => node).filter((node) => node !== guest.node)
  const rule = findNodeAffinity(guest.vmid, rules)
  const preferred = others.filter((node) => rule?.nodes.has(node) === true)
  return (rule?.strict === true || preferred.length > 0 ? preferred : others).toSorted()
}
