/** Applies the `ignore` setting of a Docker service, which has the names of Compose services and of containers. */

import type {Container} from './compose/types.js'

export function isIgnored({name, service = name}: Container, ignored: readonly string[]): boolean {
  return ignored.includes(name) || ignored.includes(service)
}

/** Leaves out the services that are ignored by their name, or whose containers all are. */
export function watchedServices<S extends {readonly name: string}>(
  services: readonly S[],
  containers: readonly Container[],
  ignored: readonly string[],
): S[] {
  return services.filter(({name}) => {
    const own = containers.filter(({service}) => service === name)
    return own.length === 0 ? !ignored.includes(name) : own.some((container) => !isIgnored(container, ignored))
  })
}
