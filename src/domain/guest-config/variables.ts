import type {Failure} from '../failure.js'

/** Separates the `NAME=VALUE` entries in a container's option `env` (docs/proxmox/files.md, "OCI images"). */
const SEPARATOR = '\0'

/**
 * True if a configuration could not be read because the container has variables, which need VM.Config.Options
 * (docs/proxmox/files.md, "OCI images").
 */
export function hidesVariables({details}: Failure): boolean {
  return details?.privileges?.includes('VM.Config.Options') === true
}

/** Splits the option `env` into `NAME=VALUE` entries. The option may also be absent because the login cannot read it. */
export function splitVariables(env: unknown): string[] {
  return typeof env === 'string' && env !== '' ? env.split(SEPARATOR) : []
}

/** Joins `NAME=VALUE` entries to the option `env`. */
export function joinVariables(entries: readonly string[]): string {
  return entries.join(SEPARATOR)
}

/** Parses the option `env` into values by name. The last value of a name wins. All values are secrets. */
export function parseVariables(env: unknown): Map<string, string> {
  const variables = new Map<string, string>()
  for (const entry of splitVariables(env)) {
    const [name = '', ...value] = entry.split('=')
    variables.set(name, value.join('='))
  }

  return variables
}

/** The names in the option `env`, which are safe to print. */
export function variableNames(env: unknown): string[] {
  return [...parseVariables(env).keys()]
}

/** The names in `env` that `other` lacks, or has with another value. */
export function differingVariables(env: unknown, other: unknown): string[] {
  const others = parseVariables(other)
  const differing = [...parseVariables(env)].filter(([name, value]) => others.get(name) !== value)
  return differing.map(([name]) => name)
}

/** Merges two values of `env` by name, and leaves out the `removed` names. Empty if no variable is left. */
export function mergeVariables(current: unknown, added: unknown, removed: readonly string[] = []): string {
  const merged = new Map([...parseVariables(current), ...parseVariables(added)])
  for (const name of removed) merged.delete(name)

  return joinVariables([...merged].map(([name, value]) => `${name}=${value}`))
}
