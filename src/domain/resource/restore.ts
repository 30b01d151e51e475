import type {Desired, Resource} from './resource.js'
import type {Settings} from './settings.js'

/**
 * Describes a recorded state as a goal for `apply`.
 * @param settings undefined if the resource did not exist
 * @param keys the settings to restore. Default: all, so that settings added since are removed
 */
export function restoring(
  {id, identity, kind}: Pick<Resource, 'id' | 'identity' | 'kind'>,
  settings: Settings | undefined,
  keys?: readonly string[],
): Desired {
  const recorded = new Map(Object.entries(settings ?? {}))
  const patch = (present: Settings) => {
    const restored = keys ?? Object.keys({...present, ...settings})
    return Object.fromEntries(restored.map((key) => [key, recorded.get(key) ?? null]))
  }

  return {kind, id, isAbsent: settings === undefined, document: identity, patch, secrets: []}
}
