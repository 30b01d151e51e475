import {compact} from '../compact.js'
import {guestLabel} from '../guest.js'
import type {PlacementFacts, PlacementGuest} from './facts.js'
import {migrationBlocker, reachObstacle, snapshotMigrationBlocker, PlaceIndex, type PlacementPolicy} from './reach.js'

/** Returns a warning for each planned move that first deletes the snapshots of series. */
export function seriesDeletions(
  facts: PlacementFacts,
  moves: readonly {readonly vmid: number; readonly to: string}[],
): string[] {
  const index = new PlaceIndex(facts)
  return compact(
    moves.map(({to, vmid}) => {
      const guest = facts.guests.find((candidate) => candidate.vmid === vmid)
      if (guest?.series?.areAll !== true || snapshotMigrationBlocker(guest, index, to) === undefined) return undefined
      return `the move deletes ${guest.series.text} of ${guestLabel(guest)}`
    }),
  )
}

/**
 * True if only the snapshots of series keep a guest on its node.
 * @param to the target; default: any other node
 */
export function isHeldBySeries(
  guest: PlacementGuest,
  index: PlaceIndex,
  policy: PlacementPolicy,
  to?: string,
): boolean {
  const targets = to === undefined ? index.facts.nodes.map(({node}) => node) : [to]
  const canMove = (deletesSeries: boolean): boolean => {
    const tried = {...policy, deletesSeries}
    const isReachable = (node: string) => node !== guest.node && reachObstacle(guest, node, index, tried) === undefined
    return migrationBlocker(guest, index, tried) === undefined && targets.some(isReachable)
  }

  return !canMove(false) && canMove(true)
}
