import {err, ok, okAsync, ResultAsync, safeTry, type Result} from 'neverthrow'
import {fail, type Failure} from '../../../domain/failure.js'
import {ignoreFailure} from '../../../domain/minor-failure.js'
import type {InterfaceStep} from '../../../domain/resource/network/interface-order.js'
import {
  ANY,
  emptyRecord,
  explains,
  withState,
  type StagedRecord,
} from '../../../domain/resource/network/staged-record.js'
import {keyOf, type Change, type Resource} from '../../../domain/resource/resource.js'
import {applyPatch, type Patch, type Settings} from '../../../domain/resource/settings.js'
import {PendingRepository} from '../../../repositories/pending.js'
import type {ClusterReader} from '../../../repositories/resource/reader.js'
import {PendingService} from '../../entry/pending.js'
import type {ResourceKind, ResourceStage, WriteContext} from '../kind.js'
import {areaKey, claimOn, fingerprintOf, fingerprintsOf, stagedByOthers, type Area} from './area.js'

type Write = (change: Change) => ResultAsync<void, Failure>

const RELOAD_ATTEMPTS = 3
const PAUSE_MS = 2000

/** The changes of one run in one area. */
interface Staging {
  readonly area: Area
  readonly changes: readonly Change[]
  /**
   * Undefined if someone else has staged changes in the area. An undo then only reverts its own changes, and does not
   * reload.
   */
  record: StagedRecord | undefined
  /** The resources that were written, as they are now. */
  readonly written: Map<Change, Resource | undefined>
}

/**
 * A stage that first saves all changes, and then reloads each area once. If a step fails, it reverts the changes that
 * are staged but not applied.
 */
export function stageOf(kinds: readonly ResourceKind[], areaOf: (id: string) => Area): ResourceStage {
  return {kinds, run: (changes, context, write) => new ResultAsync(run(changes, areaOf, context, write))}
}

async function run(
  changes: readonly Change[],
  areaOf: (id: string) => Area,
  context: WriteContext,
  write: Write,
): Promise<Result<void, Failure>> {
  const areas = [...new Map(changes.map(({id}) => [areaOf(id).node, areaOf(id)])).values()]
  // Reload the node that we are connected to last, because its reload can cut us off from all others.
  const local = areas.length > 1 ? await localNode(context.reader) : undefined
  areas.sort((a, b) => Number(a.node === local) - Number(b.node === local))

  const waiting: Staging[] = []
  const result = await safeTry(async function* () {
    for (const area of areas) {
      const own = changes.filter(({id}) => areaOf(id).node === area.node)
      waiting.push(yield* begin(area, own, context))
    }

    for (const staging of waiting) {
      for (const step of staging.area.steps(staging.changes)) yield* writeStep(staging, step, context, write)
    }

    for (const staging of waiting.slice()) {
      yield* finish(staging, context)
      waiting.shift()
    }

    return ok(undefined)
  })
  for (const staging of waiting) {
    ignoreFailure(await takeBack(staging, context, write), 'the record lets the next run resume')
  }

  return result
}

async function localNode(reader: ClusterReader): Promise<unknown> {
  const members = await reader.rows('/cluster/status').unwrapOr([])
  return members.find(({local, type}) => type === 'node' && Number(local) === 1)?.['name']
}

function begin(area: Area, changes: readonly Change[], context: WriteContext): ResultAsync<Staging, Failure> {
  return safeTry<Staging, Failure>(async function* () {
    const staging = {area, changes, record: undefined, written: new Map()}
    const {items, owner} = yield* claimOn(area, context)
    if (owner === 'others') return context.undoOf === undefined ? err(stagedByOthers(area, items)) : ok(staging)

    const stored = context.staged?.get(areaKey(area))
    const earlier = owner === 'us' ? stored : undefined
    let record = earlier ?? emptyRecord(yield* fingerprintsOf(area, context.reader))
    for (const other of area.rewritten?.(yield* area.resources(context.reader)) ?? []) {
      record = withState(record, keyOf(other), yield* fingerprintOf(area, other, other.settings, context.reader))
    }

    return ok({...staging, record: {...record, planned: changes.map(keyOf), reloadFailed: stored?.reloadFailed}})
  })
}

/** Writes one step. The expected state is recorded first, because the process can die before it sees the response. */
function writeStep(staging: Staging, {change, patch}: InterfaceStep, context: WriteContext, write: Write) {
  const {area, written} = staging
  const remember = (key: string, fingerprint: string): void => {
    if (staging.record === undefined) return

    staging.record = withState(staging.record, key, fingerprint)
    context.staged?.set(areaKey(area), staging.record)
  }

  return safeTry(async function* () {
    if (change.action === 'finish') return ok(undefined)

    const present = written.has(change) ? written.get(change) : change.present
    const final = change.action === 'delete' ? undefined : change.settings
    const expected = patch === undefined ? final : applyPatch(present?.settings ?? {}, patch)
    remember(keyOf(change), yield* fingerprintOf(area, change, expected, context.reader))
    for (const other of area.sideEffects?.(change) ?? []) remember(keyOf(other), ANY)

    written.set(change, present)
    yield* write(patch === undefined ? {...change, present} : patched(change, present, patch))
    const stored = yield* readAgain(area, change, context)
    written.set(change, stored)
    remember(keyOf(change), yield* fingerprintOf(area, change, stored?.settings, context.reader))
    return ok(undefined)
  })
}

/** @param patch undefined deletes the resource */
function patched(change: Change, present: Resource | undefined, patch: Patch | undefined): Change {
  const desired = {...change.desired, isAbsent: patch === undefined, patch: () => patch ?? {}}
  const action = present === undefined ? 'create' : 'update'
  return {...change, action: patch === undefined ? 'delete' : action, desired, present}
}

function readAgain({kinds}: Area, {id, kind}: Change, {reader}: WriteContext) {
  return kinds.find((candidate) => candidate.kind === kind)?.read(reader.fresh(), id) ?? okAsync(undefined)
}

function finish({area, record}: Staging, context: WriteContext): ResultAsync<void, Failure> {
  return safeTry(async function* () {
    const reader = context.reader.fresh()
    const items = yield* area.staged(reader)
    if (items.length === 0 && record?.reloadFailed !== true) {
      // The writes restored the active configuration. Discard the staged file, which the node would show as changed
      // because it was reformatted.
      if (area.node !== '') yield* reader.pve.repository(PendingRepository).revert(area.node)
    } else if (record !== undefined) {
      if (!explains(record, yield* fingerprintsOf(area, reader))) return err(stagedByOthers(area, items))

      for (const other of yield* area.alsoApplied(reader)) {
        const foreign = yield* other.staged(reader)
        if (foreign.length > 0) return err(stagedByOthers(other, foreign))
      }

      const reloaded = await reload(area, context)
      if (reloaded.isErr() && reloaded.error.kind === 'task-failed') await recordFailedReload(area, record, context)

      yield* reloaded
    }

    context.staged?.set(areaKey(area), undefined)
    return ok(undefined)
  })
}

/** Makes the next run reload again. Proxmox VE activates the staged file before it reloads, so nothing stays staged. */
async function recordFailedReload(area: Area, record: StagedRecord, {reader, staged}: WriteContext): Promise<void> {
  // Start from the current state, so that changes that someone stages later do not count as ours.
  const {states} = await fingerprintsOf(area, reader.fresh()).map(emptyRecord).unwrapOr(record)
  staged?.set(areaKey(area), {planned: record.planned, states, reloadFailed: true})
}

async function reload({node, pending}: Area, {reader: {pve}, undoOf, wait}: WriteContext) {
  if (wait.signal?.aborted === true) return fail('interrupted', 'interrupted before the network was reloaded')

  wait.onStep?.({text: node === '' ? 'apply the SDN' : `reload the network of ${node}`})
  for (let attempt = 1; ; attempt++) {
    const applied = await pve.service(PendingService).apply(pending, node, wait)
    // Retry during an undo, because its reload fails while the node is still reloading for the original change.
    const mayRetry = undoOf !== undefined && attempt < RELOAD_ATTEMPTS
    if (applied.isOk() || applied.error.kind !== 'task-failed' || !mayRetry) return applied

    await pve.clock.sleep(PAUSE_MS)
  }
}

/** Removes the staged changes of a failed run, unless they are mixed with those of someone else. */
function takeBack({area, record, written}: Staging, context: WriteContext, write: Write): ResultAsync<void, Failure> {
  return safeTry(async function* () {
    const reader = context.reader.fresh()
    if (record === undefined || written.size === 0 || (yield* area.staged(reader)).length === 0) return ok(undefined)
    if (!explains(record, yield* fingerprintsOf(area, reader))) return ok(undefined)
    if (area.node !== '') return reader.pve.repository(PendingRepository).revert(area.node)

    // Only Proxmox VE 9 can roll back the SDN, and it leaves the addresses of subnets in the IPAM.
    for (const change of [...written.keys()].reverse()) {
      const present = yield* readAgain(area, change, context)
      const before = change.present?.settings
      yield* write(patched(change, present, before && restoring(before, present?.settings ?? {})))
    }

    return ok(undefined)
  })
}

function restoring(before: Settings, now: Settings): Patch {
  return {...Object.fromEntries(Object.keys(now).map((key) => [key, null])), ...before}
}
