import {dictionary} from '../domain/dictionary.js'
import {errorsByParameter} from '../proxmox/reply.js'
import type {Method} from '../proxmox/request-error.js'
import {isDescribed, releaseOfVersion, schemaVersionFor} from '../schema/release.js'

export {isDescribed}

const TYPES = dictionary<string>({boolean: 'yes or no', integer: 'a whole number', number: 'a number'})

/** A method of the API in a certain release. */
interface ApiMethod {
  readonly method: Method
  /** `/access/users/ann@pve`, or a path with placeholders whose values are in the parameters. */
  readonly path: string
  /** Full version of the server, e.g. `9.2.11`. */
  readonly release: string
}

/**
 * Predicts the server's "Parameter verification failed" errors, by parameter, from the API schema of its release.
 * Returns none if no bundled schema describes the server completely.
 */
export async function parameterErrors(
  method: ApiMethod,
  parameters: Readonly<Record<string, string | readonly string[]>>,
): Promise<Readonly<Record<string, string>>> {
  return isDescribed(method.release) ? schemaObjections(method, parameters) : {}
}

/** The errors that the closest bundled schema finds, by parameter. A newer server may accept the request anyway. */
export async function schemaObjections(
  method: ApiMethod,
  parameters: Readonly<Record<string, string | readonly string[]>>,
): Promise<Readonly<Record<string, string>>> {
  const found = await findMethod(method)
  if (found === undefined) return {}

  const {validateParameters} = await import('../schema/validate.js')
  const all = {...found.pathParams, ...parameters}
  // Only the server knows its custom CPU models, so any name is accepted.
  const checked = validateParameters(found.method, all, {customCpuModels: {has: () => true}})
  return checked.ok ? {} : errorsByParameter(checked.errors)
}

/** Type of a parameter. False if the method does not have it, undefined if the method is unknown. */
export async function parameterType(method: ApiMethod, name: string): Promise<string | false | undefined> {
  const found = await findMethod(method)
  return found === undefined ? undefined : (found.method.parameters.properties?.[name]?.type ?? false)
}

async function findMethod({method, path, release}: ApiMethod) {
  // Load the API schemas lazily, because they are several megabytes and only needed for changes.
  const {loadSchema} = await import('../schema/schema.js')
  return loadSchema(schemaVersionFor(release)).match(method.toUpperCase(), path.replaceAll('%2F', '/'))
}

/** Messages are truncated to this many characters, to keep the regular expressions in `explainProblem` fast. */
const MAX_TEXT = 10_000

/** Simplifies an error message of Proxmox VE to one line. */
export function explainProblem(problem: string, release: string): string {
  const judge = isDescribed(release) ? `Proxmox VE ${releaseOfVersion(release)}` : 'this version of homelab'
  return problem
    .slice(0, MAX_TEXT)
    .replace(/^invalid format - (?:format error\n)?/, '')
    .replace(/type check \('(\w+)'\) failed - got '.*?'/g, (_, type: string) => `must be ${TYPES[type] ?? type}`)
    .replace(/value '.*?' does not have a value in the enumeration '(.*?)'/gs, 'must be one of $1')
    .replace(/property is not defined in schema.*$/gm, `unknown to ${judge}`)
    .replace(/property is missing and it is not optional/g, 'missing')
    .trim()
    .replace(/\s*(?:\n|\\n)\s*/g, '; ')
}

/** The warning for a parameter that the bundled schema rejects, on a server that is newer than that schema. */
export function objectionWarning(name: string, reason: string): string {
  return `the server may reject ${name}: ${reason}`
}
