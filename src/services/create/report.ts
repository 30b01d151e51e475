import type {GuestOptions} from '../../domain/guest-config/options.js'
import type {GuestOnNode} from '../../domain/guest.js'
import {
  placementReason,
  type Candidate,
  type NodeCandidate,
  type Placement,
  type Rejection,
} from '../../domain/placement/placement.js'
import {readable, readableParts} from '../../domain/placement/score.js'
import type {StorageChoice} from '../../domain/storage/choose.js'
import type {TaskReport} from '../../domain/task/task.js'
import type {FinishStep} from './finish.js'

export interface PlacementReport {
  readonly node: string
  readonly reason: string
  readonly rejected: readonly Rejection[]
  /** Eligible nodes, the best first, including the chosen one; absent if the user has chosen the node. */
  readonly ranked?: readonly NodeCandidate[]
  /** The storages that were chosen because the user named none and several were suitable. */
  readonly storages?: readonly StorageChoice[]
}

/** The source of a new guest. */
export type GuestSource =
  | {
      readonly kind: 'appliance' | 'volume'
      /** Template file of a container, on its node. */
      readonly volume: string
    }
  | {readonly kind: 'empty'}
  | {
      readonly kind: 'image'
      readonly volume: string
      readonly url?: string
      /** False if the file already existed. */
      readonly downloaded?: boolean
    }
  | {readonly kind: 'esxi' | 'ova' | 'ovf'; readonly name: string; readonly volume: string}
  | {readonly kind: 'iso'; readonly volume: string}
  | {readonly kind: 'oci'; readonly volume: string; readonly reference: string}
  | {readonly kind: 'template'; readonly name?: string; readonly vmid: number; readonly node: string}

interface GuestFacts extends GuestOnNode {
  readonly name: string
  readonly source: GuestSource
  readonly placement: PlacementReport
  readonly warnings?: readonly string[]
}

/**
 * The JSON output of `vm create` and `lxc create`. With `--no-wait`, it has `upid` instead of `status` and `task`. Do
 * not change the meaning of released fields.
 */
export interface CreatedGuest extends GuestFacts {
  readonly changed: true
  readonly status?: string
  readonly task?: TaskReport
  readonly upid?: string
  /** The steps before and after the creation, in their order. */
  readonly steps?: readonly FinishStep[]
}

/** The planned guest. Its VMID is free now, but not reserved. */
export interface GuestPreview extends GuestFacts {
  readonly steps: readonly string[]
  /** Further notes, e.g. about drivers that an installation needs. */
  readonly notes?: readonly string[]
  /** The options to send: all options of a new guest, or those to set in a clone. */
  readonly parameters: GuestOptions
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

export function templateSource({source}: Candidate): GuestSource {
  return {kind: 'template', ...(source.name !== undefined && {name: source.name}), vmid: source.vmid, node: source.node}
}
