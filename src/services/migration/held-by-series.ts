import type {ResultAsync} from 'neverthrow'
import type {Failure} from '../../domain/failure.js'
import {guestLabel, type Guest} from '../../domain/guest.js'
import {PlaceIndex, type PlacementPolicy} from '../../domain/placement/reach.js'
import {isHeldBySeries} from '../../domain/placement/series.js'
import type {Pve} from '../../repositories/pve.js'
import {PlacementFactsService} from '../placement/facts.js'

/** The moves that a command is about to plan. */
export interface IntendedMoves {
  readonly includes: (guest: Pick<Guest, 'node' | 'status' | 'vmid'>) => boolean
  readonly policy: PlacementPolicy
  /** Default: any other node. */
  readonly to?: string | undefined
}

/** Describes the snapshots of series that alone prevent these moves, with one line for each guest. */
export function heldBySeries(pve: Pve, {includes, policy, to}: IntendedMoves): ResultAsync<string[], Failure> {
  return pve
    .service(PlacementFactsService)
    .read(includes)
    .map((facts) => {
      const index = new PlaceIndex(facts)
      return facts.guests
        .filter((guest) => includes(guest) && isHeldBySeries(guest, index, policy, to))
        .map((guest) => `${guestLabel(guest)} cannot move with ${guest.series?.text}`)
    })
}
