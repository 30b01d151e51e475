/** An image name, with the defaults that Docker applies. */
export interface ImageReference {
  /** The host that serves the registry's API, with its port if the name has one. */
  readonly registry: string
  /** For example `library/postgres`. */
  readonly repository: string
  readonly tag: string
}

const HUB_NAMES = new Set(['docker.io', 'index.docker.io', 'registry-1.docker.io', 'registry.hub.docker.com'])
const HUB_API = 'registry-1.docker.io'
const REGISTRY = /^(?:[\da-z][\da-z.-]*|\[[\da-f:]+\])(?::\d{1,5})?$/
/** One component of a repository's name, by the OCI distribution specification. */
const COMPONENT = /^[\da-z]+(?:(?:\.|__?|-+)[\da-z]+)*$/

/** Parses a name such as `postgres:16` or `ghcr.io/a/b:1.2@sha256:…`. Returns undefined if it is invalid or has no tag. */
export function parseImageReference(image: string): ImageReference | undefined {
  const [, name, tag] = /^([^@]+):(\w[\w.-]{0,127})(?:@\w+:[\da-f]+)?$/.exec(image) ?? []
  if (name === undefined || tag === undefined) return undefined

  const [first = '', ...rest] = name.split('/')
  const hasRegistry = rest.length > 0 && (/[.:A-Z]/.test(first) || first === 'localhost')
  const registry = hasRegistry ? first.toLowerCase() : HUB_API
  const path = hasRegistry ? rest : [first, ...rest]
  const isValid = REGISTRY.test(registry) && URL.canParse(`https://${registry}`)
  if (!isValid || !path.every((component) => COMPONENT.test(component))) return undefined
  if (!HUB_NAMES.has(registry)) return {registry, repository: path.join('/'), tag}

  return {registry: HUB_API, repository: (path.length === 1 ? ['library', ...path] : path).join('/'), tag}
}
