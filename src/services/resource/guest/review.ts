import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../../domain/failure.js'
import {hasSource} from '../../../domain/resource/guest/creation-fields.js'
import {
  creationOf,
  inPlaceOf,
  isNamedBy,
  isRecordOf,
  isSuccessor,
  placeOf,
} from '../../../domain/resource/guest/replacement.js'
import type {Resource} from '../../../domain/resource/resource.js'
import type {Comparison, PlanContext} from '../kind.js'
import {lineageOf, type Lineage} from './made-from.js'

/** Notes what a guest was made from, and decides whether it is replaced, or continues a replacement. */
export function reviewGuest(comparison: Comparison, context: PlanContext): ResultAsync<Comparison, Failure> {
  const {change, desired, present} = comparison
  return safeTry<Comparison, Failure>(async function* () {
    if (desired.isAbsent || context.undoOf !== undefined) return ok(comparison)

    const record = (yield* context.replacements?.list() ?? ok([])).find((other) => isRecordOf(other, desired))
    const isNamed = context.replace?.some((name) => isNamedBy(desired, name)) === true
    if (present === undefined) {
      if (record === undefined || change === undefined) {
        return ok({...comparison, notes: isNamed ? ['does not exist, so it is created as a new guest'] : []})
      }

      const notes = [`takes the place of guest ${record.vmid}, which an earlier replacement has deleted`]
      return ok({...comparison, notes, change: creationOf(inPlaceOf(change, record))})
    }

    const lineage = hasSource(desired.document) ? await lineageOf(desired, present, context) : undefined
    const reviewed = {...comparison, outdated: lineage?.outdated ?? [], notes: lineage?.notes ?? []}
    const successorOf = record !== undefined && isSuccessor(present.origin, record) ? record : undefined
    const isInterrupted = record !== undefined && successorOf === undefined
    if (isNamed && (context.force === true || isInterrupted || !isUpToDate(comparison, present, lineage))) {
      const {id, kind, settings} = present
      const replacement = {kind, id, desired, present, settings, keys: [], ...change, secrets: desired.secrets}
      return ok({...reviewed, change: inPlaceOf({...replacement, action: 'replace'}, successorOf ?? placeOf(present))})
    }

    if (change !== undefined && successorOf !== undefined) {
      return ok({...reviewed, change: inPlaceOf(change, successorOf)})
    }

    if (record === undefined && present.origin?.unfinished && present.origin.replaces) {
      const hint = 'Run apply there. To do without its firewall, grants and HA, use --replace with --force'
      return fail('refused', 'its unfinished replacement is recorded on another machine', {hint})
    }

    if (isInterrupted) {
      const note = `may lack what an unfinished replacement has recorded in ${context.replacements?.of(record.vmid).path}`
      return ok({...reviewed, notes: [...reviewed.notes, note]})
    }

    const isSkipped = isNamed && comparison.unfinished === undefined
    return ok(isSkipped ? {...reviewed, isSkipped, notes: ['is not replaced, because it matches its file']} : reviewed)
  })
}

/** True if a new guest would be no different, or if an unfinished one only has to be finished. */
function isUpToDate(
  {change, desired}: Comparison,
  {identity, origin}: Resource,
  lineage: Lineage | undefined,
): boolean {
  if (lineage === undefined || lineage.outdated.length > 0) return false
  if (origin?.unfinished !== undefined) return origin.unfinished.firstBoot !== 'failed'

  const {node = 'auto'} = desired.document
  const hasSettings = change?.keys.every((key) => key === 'state') ?? true
  return lineage.isProved && hasSettings && (node === 'auto' || node === identity['node'])
}
