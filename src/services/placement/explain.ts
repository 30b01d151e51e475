import {ok, type Result, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../domain/failure.js'
import {guestLabel, guestRef, type Guest} from '../../domain/guest.js'
import {explainGuest} from '../../domain/migration/explain.js'
import {runningMemory, type PlacementFacts, type PlacementGuest} from '../../domain/placement/facts.js'
import {placementReason, type NodeCandidate, type Placement, type Rejection} from '../../domain/placement/placement.js'
import type {PlacementPolicy} from '../../domain/placement/reach.js'
import {readable, readableParts, type ScorePart} from '../../domain/placement/score.js'
import {homelab, prose} from '../../domain/text/advice.js'
import {GuestService} from '../lookup/guests.js'
import {chooseNode, rejectionsText} from '../lookup/node.js'
import {Service} from '../service.js'
import {PlacementFactsService} from './facts.js'

/** Where a guest could run, with the reasons. */
export interface GuestPlacement {
  readonly guest: Pick<Guest, 'name' | 'node' | 'status' | 'type' | 'vmid'>
  /** The best node, which can be the current one, or the node that the user has named. */
  readonly node: string
  readonly reason: string
  /** Eligible nodes, the best first. */
  readonly ranked: readonly {
    readonly node: string
    readonly score: number
    readonly parts: readonly ScorePart[]
    readonly freeMemoryAfterBytes?: number
    readonly guestCount: number
  }[]
  readonly rejected: readonly Rejection[]
  /** Share of a node's memory that may be in use, from 0 to 1. */
  readonly memoryCeiling: number
}

/** The best other node for a guest. */
export interface AlternativeNode {
  readonly node: string
  readonly reason: string
}

/** Explains where guests can run. Sends only GET requests. */
export class PlacementService extends Service {
  private readonly finder = this.pve.service(GuestService)
  private readonly facts = this.pve.service(PlacementFactsService)

  /**
   * Ranks the nodes for an existing guest.
   * @param named a single node to check: `refused`, `no-capacity` or `node-offline` with the reason if it cannot take the guest
   */
  explain(nameOrId: string, policy: PlacementPolicy, named?: string): ResultAsync<GuestPlacement, Failure> {
    return this.steps(async function* () {
      const {vmid} = yield* this.finder.find(undefined, nameOrId)
      const resources = yield* this.cluster.resources(undefined, 'all')
      const facts = yield* this.facts.complete(resources, (guest) => guest.vmid === vmid)

      const guest = facts.guests.find((candidate) => candidate.vmid === vmid)
      if (guest === undefined) return fail('not-found', `guest ${nameOrId} no longer exists`)

      const placement = explainGuest(facts, guest, policy)
      const {candidate} = yield* chooseNode(placement, named, guestLabel(guest), resources)

      return ok<GuestPlacement>({
        guest: {...guestRef(guest), node: guest.node, status: guest.status},
        node: candidate.node,
        reason: named === undefined ? placementReason(placement) : 'requested with --to',
        ranked: placement.candidates.map(({freeMemoryAfterBytes, guestCount, node, parts = [], score = 0}) => ({
          node,
          score: readable(score),
          parts: readableParts(parts),
          ...(freeMemoryAfterBytes !== undefined && {freeMemoryAfterBytes}),
          guestCount,
        })),
        rejected: placement.rejected,
        memoryCeiling: policy.memoryCeiling,
      })
    })
  }

  /**
   * The best other node for each guest, by VMID. Guests are placed one after another, and each one counts on its new node for the
   * next.
   * @param policyFor how each guest may be moved
   * @returns `no-capacity` or `refused` with the reasons of all nodes for a guest that no other node can take
   */
  bestOtherNodes(
    guests: readonly Pick<Guest, 'vmid'>[],
    policyFor: (guest: PlacementGuest) => PlacementPolicy,
  ): ResultAsync<ReadonlyMap<number, Result<AlternativeNode, Failure>>, Failure> {
    const desired = new Set(guests.map(({vmid}) => vmid))
    return this.cluster.resources(undefined, 'all').andThen((resources) =>
      this.facts
        .complete(resources, ({vmid}) => desired.has(vmid))
        .map((first) => {
          const places = new Map<number, Result<AlternativeNode, Failure>>()
          let facts = first
          for (const vmid of desired) {
            const guest = facts.guests.find((candidate) => candidate.vmid === vmid)
            if (guest === undefined) {
              places.set(vmid, fail('not-found', `guest ${vmid} no longer exists`))
              continue
            }

            const others = withoutNode(explainGuest(facts, guest, policyFor(guest)), guest.node)
            const place = chooseNode(others, undefined, guestLabel(guest), resources)
              .map(({candidate}): AlternativeNode => ({node: candidate.node, reason: placementReason(others)}))
              .mapErr((failed) => noOtherNode(failed, guest, facts.nodes.length, others))
            places.set(vmid, place)
            if (place.isOk()) facts = withArrival(facts, guest, place.value.node)
          }

          return places
        }),
    )
  }
}

function withoutNode({candidates, rejected}: Placement<NodeCandidate>, node: string): Placement<NodeCandidate> {
  return {
    candidates: candidates.filter((candidate) => candidate.node !== node),
    rejected: rejected.filter((rejection) => rejection.node !== node),
  }
}

/** Adds a guest to its target node, because a moving guest uses memory on both nodes. */
function withArrival(facts: PlacementFacts, guest: PlacementGuest, to: string): PlacementFacts {
  return {
    ...facts,
    guests: facts.guests.map((candidate) => (candidate.vmid === guest.vmid ? {...candidate, node: to} : candidate)),
    nodes: facts.nodes.map((node) =>
      node.node === to && node.memoryUsedBytes !== undefined
        ? {...node, memoryUsedBytes: node.memoryUsedBytes + runningMemory(guest)}
        : node,
    ),
  }
}

function noOtherNode(failed: Failure, guest: PlacementGuest, nodes: number, others: Placement<NodeCandidate>): Failure {
  const hint = prose`To see why: ${homelab`proxmox placement explain ${guest.vmid}`}`
  const message =
    nodes < 2
      ? `cannot move ${guestLabel(guest)}: ${guest.node} is the only node`
      : `no other node can take "${guestLabel(guest)}": ${rejectionsText(others)}`
  return {...failed, message, hint}
}
