import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {dictionary} from '../../domain/dictionary.js'
import type {Failure} from '../../domain/failure.js'
import {isMasked} from '../../domain/resource/masks.js'
import {stateOf, type Change, type Desired, type Resource} from '../../domain/resource/resource.js'
import {applyPatch} from '../../domain/resource/settings.js'
import type {Comparison, PlanContext} from './kind.js'
import {resourceKindOf} from './stages.js'

/**
 * Reads a resource and works out what has to change. Fails with the failure of the read; the resource must then be
 * treated as unknown, not as unchanged or missing.
 */
export function compareResource(desired: Desired, context: PlanContext): ResultAsync<Comparison, Failure> {
  const kind = resourceKindOf(desired)
  return safeTry(async function* () {
    // Read all settings for a deletion, so that it can be assessed and recorded.
    const present = yield* kind.read(context.reader, desired.id, desired.isAbsent ? undefined : desired)
    const unfinished = yield* await (kind.unfinished?.(desired, present, context) ?? ok(undefined))
    const before = stateOf(present)
    const named = desired.isAbsent ? {} : desired.patch(dictionary(present?.settings ?? {}))
    const defaults = present === undefined && desired.takesDefaults ? kind.creationDefaults?.(named) : {}
    const patch = {...defaults, ...named}
    const canonical = yield* kind.comparer(context.reader)
    const differs = (key: string) =>
      present === undefined
        ? patch[key] !== null
        : canonical(key, patch[key] ?? undefined) !== canonical(key, before[key])
    const keys = Object.keys(patch).filter(differs)
    // Never send a value that only differs in formatting: on a running guest it could become a pending change.
    const settings = applyPatch(before, Object.fromEntries(keys.map((key) => [key, patch[key] ?? null])))
    // Changing a setting that contains a secret requires sending the secret too.
    const isSent = (key: string) =>
      present === undefined ||
      (keys.includes(key) && isMasked(settings[key])) ||
      (context.sendSecrets === true && kind.keepsSecret?.(key, present) !== true)
    const secrets = desired.isAbsent ? [] : desired.secrets.filter(({key}) => isSent(key))

    const action =
      actionFor(desired, present, keys.length + secrets.length > 0) ?? (unfinished === undefined ? undefined : 'finish')
    const isUnfinished = unfinished !== undefined
    const id = present?.id ?? desired.id
    const comparison = {
      desired,
      present,
      ...(action !== undefined && {
        change: {kind: desired.kind, id, action, desired, present, settings, keys, secrets, isUnfinished},
      }),
      ...(unfinished !== undefined && {unfinished}),
    }
    return kind.review?.(comparison, context) ?? ok(comparison)
  })
}

/** The context to compare again after a write. Sent secrets and replacements are then no longer changes. */
export function afterWriting<Context extends PlanContext>(context: Context): Context {
  return {...context, sendSecrets: false, replace: undefined}
}

function actionFor({isAbsent}: Desired, present: Resource | undefined, differs: boolean): Change['action'] | undefined {
  if (present === undefined) return isAbsent ? undefined : 'create'
  if (isAbsent) return 'delete'
  return differs ? 'update' : undefined
}
