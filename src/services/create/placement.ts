import {ResultAsync, type Result} from 'neverthrow'
import type {ClusterResources} from '../../domain/cluster/resources.js'
import {creationOn, type CreationDefaults} from '../../domain/create/defaults.js'
import {defined} from '../../domain/defined.js'
import type {Failure} from '../../domain/failure.js'
import {mostlyEmpty, placeGuest, type GuestRequirements, type StorageNeed} from '../../domain/placement/new-guest.js'
import {placementReason, type NodeCandidate, type Placement, type Rejection} from '../../domain/placement/placement.js'
import {reservedSpaceOn} from '../../domain/placement/planned-guest.js'
import {readable, readableParts} from '../../domain/placement/score.js'
import type {StorageChoice} from '../../domain/storage/choose.js'
import {sentences, type Prose} from '../../domain/text/advice.js'
import type {Pve} from '../../repositories/pve.js'
import {chooseNode} from '../lookup/node.js'
import {ReachCheck, type ReachNeeds, type WithWarnings} from '../placement/reach.js'
import {nodeRequirements, type GuestCreateRequest} from './request.js'

export interface PlacementReport {
  readonly node: string
  readonly reason: string
  readonly rejected: readonly Rejection[]
  /** Eligible nodes, the best first, including the chosen one; absent if the user has chosen the node. */
  readonly ranked?: readonly NodeCandidate[]
  /** The storages that were chosen because the user named none and several were suitable. */
  readonly storages?: readonly StorageChoice[]
}

/** The chosen node of a guest. Nothing has been sent yet. */
export interface GuestPlace {
  readonly node: string
  readonly placement: PlacementReport
}

/** Requirements of a guest that needs a node. */
interface PlacementRequest
  extends Omit<GuestRequirements, 'refused' | 'storagesOn'>, Pick<NewGuestNeeds, 'storagesOn'> {
  readonly name: string
  /** Undefined for the best node. */
  readonly node?: string
}

/** What a guest that is not a clone needs from its node. */
interface NewGuestNeeds {
  readonly name: string
  readonly memoryBytes: number
  /** The storages that the guest would use on a node, or why it cannot be created there. */
  readonly storagesOn: (node: string) => Failure | string | readonly StorageNeed[]
  readonly devices: (creation: CreationDefaults) => Pick<ReachNeeds, 'bridges' | 'cpu' | 'devices' | 'snippets'>
  /** Excluded nodes, with the reason. */
  readonly refused?: ReadonlyMap<string, string>
}

interface NewGuestPlace extends WithWarnings<GuestPlace> {
  readonly memoryBytes: number
  readonly storages: readonly StorageNeed[]
  /** The guest's values on this node. */
  readonly defaults: CreationDefaults
}

/**
 * Chooses the best node from the cluster's lists alone. Fails with `no-capacity` if no node is eligible.
 * @param refused excluded nodes, with the reason
 */
export function bestNode(
  request: PlacementRequest,
  resources: ClusterResources,
  refused: ReadonlyMap<string, string> = new Map(),
): Result<GuestPlace, Failure> {
  const {name, node} = request
  let remedy: Prose | undefined
  const storagesOn = (candidate: string) => {
    const needs = request.storagesOn(candidate)
    if (typeof needs === 'string' || !('message' in needs)) return needs
    if (node === undefined || node === candidate) remedy ??= needs.hint
    return needs.message
  }

  const placement = placeGuest({...request, refused, storagesOn}, resources)
  return chooseNode(placement, node, name, resources)
    .map(({candidate}) => ({
      node: candidate.node,
      placement: placementReport(node !== undefined, placement, candidate),
    }))
    .mapErr((failed) =>
      remedy === undefined ? failed : {...failed, hint: sentences(remedy, node === undefined && failed.hint)},
    )
}

/** Chooses the best node that also has the bridges, devices and space for a guest that is not a clone. */
export function placeNewGuest(
  pve: Pve,
  request: GuestCreateRequest,
  {devices, memoryBytes, name, refused, storagesOn}: NewGuestNeeds,
  resources: ClusterResources,
): ResultAsync<NewGuestPlace, Failure> {
  const reach = pve.service(ReachCheck)
  const requirements = {...nodeRequirements(request, name), ...defined({node: request.node}), memoryBytes, storagesOn}

  const defaultsOn = async (node: string): Promise<CreationDefaults> => {
    const creation = creationOn(node, request.layers)
    return {...creation, bridge: creation.bridge ?? (await reach.defaultBridge(node))}
  }

  const volumesOn = (node: string): readonly StorageNeed[] => {
    const needs = storagesOn(node)
    return typeof needs === 'string' || 'message' in needs ? [] : needs.map(mostlyEmpty)
  }

  const placed = reach.placeWith(
    (excluded) => bestNode(requirements, resources, excluded),
    (place) => place.node,
    async (node) => ({
      ...devices(await defaultsOn(node)),
      starts: request.start,
      storages: [...volumesOn(node), ...reservedSpaceOn(node, resources)],
      overcommit: request.overcommit === true,
    }),
    new Map(refused),
  )

  return new ResultAsync(placed).map(async (place) => ({
    ...place,
    placement: withClassReason(request, place.placement),
    memoryBytes,
    storages: volumesOn(place.node),
    defaults: await defaultsOn(place.node),
  }))
}

/** @param named true if the user has chosen the node */
export function placementReport(
  named: boolean,
  placement: Placement<NodeCandidate>,
  candidate: NodeCandidate,
): PlacementReport {
  if (named) return {node: candidate.node, reason: 'requested with --node', rejected: []}
  return {
    node: candidate.node,
    reason: placementReason(placement),
    rejected: placement.rejected,
    ranked: placement.candidates.map(({node, freeMemoryAfterBytes, guestCount, parts, score}) => ({
      node,
      ...(freeMemoryAfterBytes !== undefined && {freeMemoryAfterBytes}),
      guestCount,
      ...(score !== undefined && {score: readable(score)}),
      ...(parts !== undefined && {parts: readableParts(parts)}),
    })),
  }
}

/** Adds the storage choices that had alternatives to a report. */
export function withChoices(report: PlacementReport, choices: readonly (StorageChoice | undefined)[]): PlacementReport {
  const storages = choices.filter((choice) => choice !== undefined).filter(({alternatives}) => alternatives.length > 0)
  return storages.length === 0 ? report : {...report, storages}
}

/** If a machine class sets the node, the report names the class as the reason. */
export function withClassReason({boundBy}: GuestCreateRequest, report: PlacementReport): PlacementReport {
  return boundBy === undefined ? report : {...report, reason: `the machine class "${boundBy}" is bound to it`}
}
