import {createHash} from 'node:crypto'
import {err, ok, okAsync, safeTry, type ResultAsync} from 'neverthrow'
import type {Pending} from '../../../domain/entry/kind.js'
import {failure, type Failure} from '../../../domain/failure.js'
import type {InterfaceStep} from '../../../domain/resource/network/interface-order.js'
import {ABSENT, explains, hasTrace, type Fingerprints} from '../../../domain/resource/network/staged-record.js'
import {keyOf, type Change, type Desired, type Resource, type ResourceId} from '../../../domain/resource/resource.js'
import type {Settings} from '../../../domain/resource/settings.js'
import {homelab, prose} from '../../../domain/text/advice.js'
import type {ClusterReader} from '../../../repositories/resource/reader.js'
import type {Assessment, PlanContext, ResourceKind} from '../kind.js'

/** A change that is saved but not in effect. */
export interface StagedItem {
  /** Describes the change in messages. */
  readonly text: string
  /** The resources that it can belong to, by `keyOf`. */
  readonly resources: readonly string[]
  /** The settings that it changes, by their names in the API. */
  readonly keys: readonly string[]
}

/** Resources whose staged changes take effect together: the interfaces of one node, or the SDN. */
export interface Area {
  readonly pending: Pending
  /** The node's name; empty for the SDN. */
  readonly node: string
  readonly kinds: readonly ResourceKind[]
  staged(reader: ClusterReader): ResultAsync<readonly StagedItem[], Failure>
  /** All resources, with their staged values. */
  resources(reader: ClusterReader): ResultAsync<readonly Resource[], Failure>
  /** Other areas whose staged changes take effect when this one is applied. */
  alsoApplied(reader: ClusterReader): ResultAsync<readonly Area[], Failure>
  /** Orders the writes of the area's changes. */
  steps(changes: readonly Change[]): InterfaceStep[]
  /** Other resources that the server changes along with this one. */
  sideEffects?(change: Change): ResourceId[]
  /** The resources that any write to the area changes, as they are afterwards. */
  rewritten?(resources: readonly Resource[]): Resource[]
  /** Adds the values that the server derives when it stores a resource. */
  stored?(id: string, settings: Settings): Settings
}

/** Who has staged the changes of an area. */
interface Ownership {
  readonly owner: 'nobody' | 'others' | 'us'
  readonly items: readonly StagedItem[]
}

/** The key of an area in `ApplySettings.staged`. */
export const areaKey = ({node, pending}: Area): string => `${pending}/${node}`

/** Hashes the normalized settings of a resource. Fails only if the kind's `comparer` fails. */
export function fingerprintOf(
  area: Area,
  {id, kind}: ResourceId,
  settings: Settings | undefined,
  reader: ClusterReader,
): ResultAsync<string, Failure> {
  const found = area.kinds.find((candidate) => candidate.kind === kind)
  if (settings === undefined || found === undefined) return okAsync(ABSENT)
  return found.comparer(reader).map((canonical) => {
    const lines = Object.entries(area.stored?.(id, settings) ?? settings)
      .filter(([key, value]) => canonical(key, value) !== canonical(key, undefined))
      .map(([key, value]) => `${key}=${canonical(key, value)}`)
    return createHash('sha256').update(JSON.stringify(lines.sort())).digest('base64url')
  })
}

/** Hashes every resource of an area, by key. Fails only if an API request fails. */
export function fingerprintsOf(area: Area, reader: ClusterReader): ResultAsync<Fingerprints, Failure> {
  return safeTry(async function* () {
    const all = new Map<string, string>()
    for (const resource of yield* area.resources(reader)) {
      all.set(keyOf(resource), yield* fingerprintOf(area, resource, resource.settings, reader))
    }

    return ok(all)
  })
}

/**
 * Determines who staged the changes of an area. They are ours only if the record of an interrupted run explains all of
 * them. Fails only if the area cannot be read.
 */
function ownershipOf(area: Area, {reader, staged}: PlanContext): ResultAsync<Ownership, Failure> {
  return area.staged(reader).andThen((items): ResultAsync<Ownership, Failure> => {
    const record = staged?.get(areaKey(area))
    if (items.length === 0) {
      if (record !== undefined && record.reloadFailed !== true) staged?.set(areaKey(area), undefined)
      return okAsync({owner: 'nobody', items})
    }

    if (record === undefined) return okAsync({owner: 'others', items})
    return fingerprintsOf(area, reader).map((now) => ({
      owner: explains(record, now) && hasTrace(record, now) ? 'us' : 'others',
      items,
    }))
  })
}

/**
 * Like `ownershipOf`, but the changes of an interrupted run only count as ours if this plan completes all of them.
 * Fails only if the area cannot be read.
 */
export function claimOn(area: Area, context: PlanContext): ResultAsync<Ownership, Failure> {
  const planned = new Set(context.changes.map(keyOf))
  const isCovered = context.staged?.get(areaKey(area))?.planned.every((key) => planned.has(key)) === true
  return ownershipOf(area, context).map(({items, owner}) => ({
    items,
    owner: owner === 'us' && !isCovered ? 'others' : owner,
  }))
}

/** Implements `ResourceKind.unfinished` for staged network changes. Fails only if the area cannot be read. */
export function unfinishedIn(
  area: Area,
  desired: Desired,
  context: PlanContext,
): ResultAsync<string | undefined, Failure> {
  // While a plan is being applied, the record belongs to the current run.
  const record = context.changes.length === 0 ? context.staged?.get(areaKey(area)) : undefined
  if (record?.planned.includes(keyOf(desired)) !== true) return okAsync(undefined)
  if (record.reloadFailed === true) return okAsync('the last reload failed, so the settings may not be in effect')
  return ownershipOf(area, context).map(({items, owner}) => {
    // If someone else has staged changes since, the resource is still unfinished, and its change is refused.
    const isStaged = owner === 'us' || items.some(({resources}) => resources.includes(keyOf(desired)))
    return isStaged ? 'an interrupted run has staged changes, but not applied them' : undefined
  })
}

/**
 * Checks that the network can be reloaded for a change. Fails with `conflict` if the reload would also apply changes
 * that someone else staged. Passes on the failures of API requests.
 */
export function assessReload(area: Area, change: Change, context: PlanContext): ResultAsync<Assessment, Failure> {
  return safeTry<Assessment, Failure>(async function* () {
    const {items, owner} = yield* claimOn(area, context)
    if (owner === 'others') {
      const own = items.filter(({resources}) => resources.includes(keyOf(change)))
      const isStaged = own.some(({keys}) => change.action !== 'update' || keys.some((key) => change.keys.includes(key)))
      // A change that never took effect is undone without a reload.
      if (context.undoOf !== undefined && isStaged) return ok({})
      return err(stagedByOthers(area, items))
    }

    for (const other of yield* area.alsoApplied(context.reader)) {
      const claim = yield* claimOn(other, context)
      if (claim.owner === 'others') return err(stagedByOthers(other, claim.items))
    }

    const nodes = area.node === '' ? 'all nodes' : area.node
    return ok({canLockOut: true, warnings: [`reloads the network of ${nodes}`]})
  })
}

/** The refusal to put changes into effect that are not part of the plan. */
export function stagedByOthers({node}: Area, items: readonly StagedItem[]): Failure {
  const changes = items.map(({text}) => text)
  if (node === '') {
    return failure('conflict', 'the SDN has staged changes that are not part of this plan, and would take effect too', {
      hint: prose`Review and apply them: ${homelab`proxmox sdn apply`}. To discard them on Proxmox VE 9: ${homelab`proxmox api post /cluster/sdn/rollback`}`,
      details: {changes},
    })
  }

  const message = `${node} has staged network changes that are not part of this plan, and would take effect too`
  return failure('conflict', message, {
    hint: prose`Review and apply them: ${homelab`proxmox network apply --node ${node}`}. To discard them: ${homelab`proxmox network revert --node ${node}`}`,
    details: {node, changes},
  })
}
