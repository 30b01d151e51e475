import {isRunning, type Container} from '../compose/types.js'

/** Returns the end of the name that a container gets when a restore sets it aside. */
export function replacedSuffix(id: string): string {
  return `-replaced-${id.slice(0, 12)}`
}

/** True for a container that a restore has replaced, and that nobody has started since. */
export function isSetAside(container: Container): boolean {
  return !isRunning(container) && container.name.endsWith(replacedSuffix(container.id))
}
