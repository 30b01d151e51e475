import {ok, type Result} from 'neverthrow'
import {compact} from '../../domain/compact.js'
import {fail, failure, type Failure} from '../../domain/failure.js'
import {keyOf, resourceTitle, type Resource} from '../../domain/resource/resource.js'
import type {Assessment, Comparison, PlanContext} from './kind.js'
import {readAll} from './read.js'
import {isNested, KINDS, resourceKindOf} from './stages.js'

/**
 * Fails with `refused` if these files seem to be another checkout of a set. Their own set would then have nothing to
 * delete, or would split a group.
 * @param all the described resources, with those that exist
 */
export async function requireSameCheckout(
  all: readonly Comparison[],
  {isSetDerived, reader, set}: Pick<PlanContext, 'isSetDerived' | 'reader' | 'set'>,
): Promise<Result<void, Failure>> {
  const written = compact(all.filter(({desired}) => desired.takesDefaults).map(({present}) => present))
  const foreign = written.find((guest) => guest.set !== undefined && guest.set !== set)
  if (isSetDerived !== true || foreign === undefined) return ok()

  // With the name of that set, `destroy` and `--prune` would also delete its guests that these files do not describe.
  const {resources, unreadable} = await readAll(
    reader,
    KINDS.filter(({belongsTo}) => belongsTo !== undefined),
  )
  const described = new Set(compact(all.map(({present}) => present)).map(keyOf))
  const others = resources.filter((guest) => guest.set === foreign.set && !described.has(keyOf(guest)))
  const more = others.length > 0 ? `also has ${others.map(resourceTitle).join(', ')}` : 'may have more guests'
  const hint =
    others.length + unreadable.length === 0
      ? `If this is another checkout of its files, add --set ${foreign.set}`
      : `That set ${more}. Pass -f the folder that describes all its guests`
  const message = `${resourceTitle(foreign)} was created by another set of files. Without --set, the path names the set`
  return fail('refused', message, {hint})
}

/**
 * Refuses to delete a guest that another set of files has created, and names that set for any other change to the guest
 * or its firewall. An undo belongs to no set.
 * @param all the comparisons of the run
 */
export function assessOtherSet(comparison: Comparison, all: readonly Comparison[], context: PlanContext): Assessment {
  const {change, present} = comparison
  const restarts = context.restart === true && (present?.pending?.length ?? 0) > 0
  if (context.undoOf !== undefined || present === undefined || (change === undefined && !restarts)) return {}

  const owner = isNested(present) ? ownerOf(present, all) : present
  if (owner?.set === undefined || owner.set === context.set) return {}

  const belongs = `belongs to the set ${owner.set}${context.set === undefined ? '' : `, not to ${context.set}`}`
  if (owner !== present) return {warnings: [`its guest ${belongs}`]}
  if (change?.action !== 'delete' && change?.action !== 'replace') return {warnings: [`it ${belongs}`]}

  const hint = `${change.action === 'delete' ? 'Delete' : 'Replace'} it with the files of that set. If these are its files, add --set ${owner.set}`
  return {refusals: [{failure: failure('refused', `it ${belongs}`, {hint})}]}
}

function ownerOf(nested: Resource, all: readonly Comparison[]): Resource | undefined {
  return all
    .map(({present}) => present)
    .find((owner) => owner !== undefined && resourceKindOf(owner).nested?.idOf(owner.id) === nested.id)
}
