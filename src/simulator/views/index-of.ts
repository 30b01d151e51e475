import type {Json} from '../kernel/pve-error.js'
import type {World} from '../kernel/world.js'

/** Paths that exist, but are not listed in an index. */
const UNLISTED = new Set(['execute', 'vncwebsocket'])

/** The index of an API path: a list of what is below it. `key` is the name of the entries' only field. */
export function indexOf(world: World, template: string, key = 'name'): Json {
  const children = new Set<string>()
  for (const method of world.schema.methods()) {
    if (!method.template.startsWith(`${template}/`)) continue

    const [child] = method.template.slice(template.length + 1).split('/')
    if (child !== undefined && !child.startsWith('{') && !UNLISTED.has(child)) children.add(child)
  }

  return [...children].sort().map((child) => ({[key]: child}))
}
