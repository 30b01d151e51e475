import {ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import {compact} from '../../domain/compact.js'
import {fail, isOutcomeUnknown, type Failure} from '../../domain/failure.js'
import {
  keyOf,
  resourceTitle,
  stateOf,
  type Change,
  type Desired,
  type Resource,
  type ResourceId,
} from '../../domain/resource/resource.js'
import {prose} from '../../domain/text/advice.js'
import type {Pve} from '../../repositories/pve.js'
import {compareResource} from './compare.js'
import type {ApplySettings, Assessment, Comparison, PlanContext} from './kind.js'
import {combined, isGuest} from './kinds/checks.js'
import {assessOtherSet, requireSameCheckout} from './other-set.js'
import {inParallel, readAll, Readers} from './read.js'
import {assessReferences} from './references.js'
import {fileKeyOf, unknownReport, type ResourceReport} from './report.js'
import {isNested, resourceKindOf, KINDS} from './stages.js'

/** A comparison with the assessment of its change. */
export interface Checked extends Comparison {
  readonly assessment?: Assessment
}

export interface Survey {
  readonly context: PlanContext
  readonly checked: readonly Checked[]
  /** Reports about resources that have no comparison. */
  readonly others: readonly ResourceReport[]
}

/**
 * Compares the cluster with a desired state, and assesses every change. Sends only GET requests. Fails with `usage` if
 * two documents describe the same resource. Passes on the failures of API requests.
 * @param showsUnmanaged also read the resources and settings that the desired state does not name
 */
export function surveyCluster(
  pve: Pve,
  desired: readonly Desired[],
  settings: ApplySettings,
  showsUnmanaged: boolean,
): ResultAsync<Survey, Failure> {
  return safeTry(async function* () {
    const reading = {...settings, reader: yield* pve.service(Readers).open(), changes: []}
    const {comparisons, unknown} = await compareAll(desired, reading)
    yield* requireDistinct(comparisons)
    if (settings.prune === true || settings.replace !== undefined) {
      yield* await requireSameCheckout(comparisons, reading)
    }

    const rest = await surveyRest(comparisons, unknown, reading, showsUnmanaged)
    const all = [...rest.comparisons, ...rest.pruned]
    const context = {...reading, changes: compact(all.map(({change}) => change)), described: desired}
    const checked = await inParallel(all, (comparison) => assess(comparison, all, context))
    const changes = compact(checked.map(({change}) => change))
    const nodes = checked.map(({assessment: {node} = {}, desired: guest}) =>
      node === undefined ? undefined : ([keyOf(guest), node] as const),
    )
    return ok({
      context: {...context, changes, plannedNodes: new Map(compact(nodes))},
      checked,
      others: [...unknown, ...rest.reports],
    })
  })
}

/** Compares resources in parallel. Those that cannot be read are returned as reports. */
export async function compareAll(all: readonly Desired[], context: PlanContext) {
  const results = await inParallel(all, async (desired) => ({desired, result: await compareResource(desired, context)}))
  const comparisons: readonly Comparison[] = results.flatMap(({result}) => (result.isOk() ? [result.value] : []))
  const unknown: readonly ResourceReport[] = results.flatMap(({desired, result}) =>
    result.isErr() ? [unknownReport(desired.kind, desired.id, result.error, desired.locate?.([]).file)] : [],
  )
  return {comparisons, unknown}
}

/**
 * Refuses two documents for the same resource. A name in one file and a VMID in another can only be matched by asking
 * the cluster.
 */
function requireDistinct(comparisons: readonly Comparison[]): Result<void, Failure> {
  const seen = new Map<string, Desired>()
  for (const {desired, present} of comparisons) {
    const earlier = seen.get(keyOf(present ?? desired))
    if (earlier !== undefined) {
      const places = [earlier, desired].map(({locate}) => locate?.([])).map((at) => `${at?.file}:${at?.line}`)
      return fail('usage', `${resourceTitle(present ?? desired)} is described twice: in ${places.join(' and in ')}`, {
        hint: 'Remove one of them',
      })
    }

    seen.set(keyOf(present ?? desired), desired)
  }

  return ok(undefined)
}

/** Reads the resources that no document describes, to prune or to report them. */
async function surveyRest(
  comparisons: readonly Comparison[],
  unknown: readonly ResourceReport[],
  context: PlanContext,
  showsUnmanaged: boolean,
) {
  const prunable = context.prune === true ? KINDS.filter((kind) => kind.belongsTo !== undefined) : []
  const isWanted = (resource: ResourceId) => !isGuest(resource) || context.unrelated?.has(resource.id) !== true
  const {resources, unreadable} = await readAll(context.reader, showsUnmanaged ? KINDS : prunable, isWanted)
  const described = new Set([
    ...comparisons.map(({desired, present}) => keyOf(present ?? desired)),
    ...unknown.map(({id = '', kind}) => keyOf({kind, id})),
  ])
  const rest = resources.filter((resource) => !described.has(keyOf(resource)))
  // Do not prune if a document could not be matched to its guest, because it may describe any of them.
  const canPrune = !unknown.some((report) => prunable.includes(resourceKindOf(report)))
  const isPruned = (resource: Resource) =>
    canPrune &&
    prunable.includes(resourceKindOf(resource)) &&
    resourceKindOf(resource).belongsTo?.(resource, context.set ?? '') === true
  const unmanaged = showsUnmanaged ? rest.filter((resource) => !isPruned(resource) && !isEmptyPart(resource)) : []
  const reports: ResourceReport[] = [
    ...unreadable
      .filter(({id = '', kind}) => !described.has(keyOf({kind, id})))
      .map(({failure, id, kind}) => unknownReport(kind, id, failure)),
    ...unmanaged.map((resource) => ({
      kind: resource.kind,
      id: resource.id,
      title: resourceTitle(resource),
      action: 'unmanaged' as const,
    })),
  ]
  // A kind may have skipped the settings that a document does not name.
  const complete = new Map(resources.map((resource) => [keyOf(resource), resource]))
  const completed = comparisons.map((comparison) => ({
    ...comparison,
    present: comparison.present && (complete.get(keyOf(comparison.present)) ?? comparison.present),
  }))
  return {comparisons: completed, pruned: rest.filter(isPruned).map(deletionOf), reports}
}

function deletionOf(present: Resource): Comparison {
  const {id, identity, kind, settings} = present
  const desired: Desired = {kind, id, isAbsent: true, document: identity, patch: () => ({}), secrets: []}
  return {desired, present, change: {kind, id, action: 'delete', desired, present, settings, keys: [], secrets: []}}
}

/** Assesses a change. If the checks cannot be made, the change is refused. */
async function assess(comparison: Comparison, all: readonly Comparison[], context: PlanContext): Promise<Checked> {
  const {change} = comparison
  const ofOtherSet = assessOtherSet(comparison, all, context)
  if (change === undefined) return {...comparison, assessment: ofOtherSet}
  // The other checks would suggest ways to delete it anyway.
  if (ofOtherSet.refusals !== undefined) return {...comparison, assessment: ofOtherSet}

  const isNewMember = change.action === 'create' && change.desired.document['count'] !== undefined
  const checkout = isNewMember ? await requireSameCheckout(all, context) : ok()
  const assessed = await checkout.asyncAndThen(() => resourceKindOf(change).assess(change, context))
  const own: Assessment = assessed.isOk() ? assessed.value : {refusals: [{failure: assessed.error}]}
  const assessment = {...own, ...combined([ofOtherSet, own, await assessReferences(change, context)])}
  const {refusals = []} = assessment
  // Fail an undo that is only temporarily refused. Otherwise its change would be recorded as undone.
  const mustWait = context.isUrgent !== true && refusals.some(({failure}) => isTemporary(failure))
  if (context.undoOf !== undefined && refusals.length > 0 && !mustWait) {
    return withoutRefused(change, comparison, assessment, context)
  }

  const replaced =
    change.action === 'update'
      ? change.secrets.map(({field}) => `the secret replaced by ${field} cannot be restored`)
      : []
  return {...comparison, assessment: {...assessment, irreversible: [...(assessment.irreversible ?? []), ...replaced]}}
}

function isTemporary(cause: Failure): boolean {
  // A missing privilege can be granted, but no privilege allows a setting that is reserved for root@pam.
  if (cause.details?.reason === 'root-only') return false
  return isOutcomeUnknown(cause) || ['conflict', 'locked', 'no-quorum', 'permission'].includes(cause.kind)
}

/** Reduces an undo to the changes that are possible, and reports the rest. */
async function withoutRefused(
  change: Change,
  {desired, present}: Comparison,
  {refusals = []}: Assessment,
  context: PlanContext,
): Promise<Checked> {
  const before = stateOf(present)
  const skipped = refusals.map(({failure: {hint, message}, key}) => {
    const name =
      key === undefined ? '' : `${fileKeyOf({kind: change.kind, settings: {...change.settings, ...before}}, key)}: `
    return prose`${name}${message}${hint === undefined ? '' : prose` (${hint})`}`
  })
  const unchanged: Desired = {...desired, isAbsent: present === undefined, patch: () => ({})}
  const nothing = {desired: unchanged, present, assessment: {irreversible: skipped}}
  const isPartial =
    change.action === 'update' && refusals.every(({key}) => key !== undefined && change.keys.includes(key))
  if (!isPartial) return nothing

  const possible = Object.fromEntries(refusals.map(({closest, key = ''}) => [key, closest ?? before[key] ?? null]))
  const reduced = await compareResource(
    {...desired, patch: (settings) => ({...desired.patch(settings), ...possible})},
    context,
  )
  if (reduced.isErr()) return nothing

  const rest = reduced.value.change
  const assessment =
    rest === undefined
      ? {}
      : await resourceKindOf(rest)
          .assess(rest, context)
          .unwrapOr({refusals} as Assessment)
  if ((assessment.refusals?.length ?? 0) > 0) return nothing
  return {...reduced.value, assessment: {...assessment, irreversible: [...skipped, ...(assessment.irreversible ?? [])]}}
}

function isEmptyPart(resource: Resource): boolean {
  return isNested(resource) && Object.keys(resource.settings).length === 0
}
