import {PVE_VERSIONS} from '../schema/release.js'
import {dictionary} from '../domain/dictionary.js'
import {errorsByParameter} from '../proxmox/reply.js'

import type {Method} from '../proxmox/request-error.js'
import type {PveVersion} from '../schema/release.js'

const TYPES = dictionary<string>({boolean: 'yes or no', integer: 'a whole number', number: 'a number'})

/** A method of the API in a certain release. */
export interface ApiMethod {
  readonly method: Method
  /** `/access/users/ann@pve`, or a path with placeholders whose values are in the parameters. */
  readonly path: string
  /** Release of the server, e.g. `9.1`. */
  readonly release: string
}

/**
 * Predicts the server's "Parameter verification failed" errors, by parameter, from the API schema of its release.
 * Returns none if the release is newer than every bundled schema.
 */
export async function parameterErrors(
  method: ApiMethod,
  parameters: Readonly<Record<string, string | readonly string[]>>,
): Promise<Readonly<Record<string, string>>> {
  const found = await describedMethod(method)
  if (found === undefined) return {}
  const {validateParameters} = await import('../schema/validate.js')
  const all = {...found.pathParams, ...parameters}
  // Only the server knows its custom CPU models, so any name is accepted.
  const checked = validateParameters(found.method, all, {customCpuModels: {has: () => true}})
  return checked.ok ? {} : errorsByParameter(checked.errors)
}

/** Type of a parameter. False if the method does not have it, undefined if there is no description of the release. */
export async function parameterType(method: ApiMethod, name: string): Promise<string | false | undefined> {
  const found = await describedMethod(method)
  return found === undefined ? undefined : (found.method.parameters.properties?.[name]?.type ?? false)
}

async function describedMethod({method, path, release}: ApiMethod) {
  // Load the API schemas lazily, because they are several megabytes and only needed for changes.
  const {loadSchema} = await import('../schema/schema.js')
  const version = schemaVersionFor(release, PVE_VERSIONS)
  return version === undefined
    ? undefined
    : loadSchema(version).match(method.toUpperCase(), path.replaceAll('%2F', '/'))
}

/**
 * Picks the API schema for a release: its own, or the next newer one of the same major version, which is a superset.
 */
export function schemaVersionFor(release: string, versions: readonly PveVersion[]): PveVersion | undefined {
  const [major, minor = 0] = release.split('.').map(Number)
  return versions.find((version) => {
    const [series, last = 0] = version.split('.').map(Number)
    return series === major && minor <= last
  })
}

/** Messages are truncated to this many characters, to keep the regular expressions in `reasonOf` fast. */
const MAX_TEXT = 10_000

/** Simplifies an error message of Proxmox VE to one line. */
export function reasonOf(problem: string, release: string): string {
  return problem
    .slice(0, MAX_TEXT)
    .replace(/^invalid format - (?:format error\n)?/, '')
    .replace(/type check \('(\w+)'\) failed - got '.*?'/g, (_, type: string) => `must be ${TYPES[type] ?? type}`)
    .replace(/value '.*?' does not have a value in the enumeration '(.*?)'/gs, 'must be one of $1')
    .replace(/property is not defined in schema.*$/gm, `unknown to Proxmox VE ${release}`)
    .replace(/property is missing and it is not optional/g, 'missing')
    .trim()
    .replace(/\s*(?:\n|\\n)\s*/g, '; ')
}
