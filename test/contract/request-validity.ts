import type {PveVersion} from '../../src/schema/release.js'
import {loadSchema} from '../../src/schema/schema.js'
import {type RawParams, validateParameters} from '../../src/schema/validate.js'

/** A request as it goes out: the path below `/api2/json`, still URL-encoded, without its query. */
export interface OutgoingRequest {
  readonly method: string
  readonly path: string
  readonly params?: RawParams
}

/**
 * Returns why this Proxmox VE version would reject a request: an unknown method (501) or invalid parameters (400). The
 * list is empty for a valid request.
 */
export function requestProblems(version: PveVersion, {method, path, params = {}}: OutgoingRequest): string[] {
  const request = `${method} ${path} on ${version}`
  if (path.includes('?')) return [`${request}: the path has a query; pass it as parameters`]

  const match = loadSchema(version).match(method, decodeURIComponent(path))
  if (match === undefined) return [`${request}: no such method`]

  const merged = mergeParameters(match.pathParams, params)
  const result = merged.ok ? validateParameters(match.method, merged.raw) : merged
  if (result.ok) return []
  return Object.entries(result.errors).map(([name, text]) => `${request}: ${name}: ${text.trimEnd()}`)
}

/** Puts path and other parameters together. A parameter that is in the path may be given again only with the same value. */
export function mergeParameters(pathParams: Readonly<Record<string, string>>, given: RawParams) {
  const clash = Object.keys(pathParams).find((name) => String(given[name] ?? pathParams[name]) !== pathParams[name])
  if (clash === undefined) return {ok: true, raw: {...given, ...pathParams}} as const

  const text = 'duplicate parameter (already defined in URI) with conflicting values!'
  return {ok: false, errors: {[clash]: text} as Readonly<Record<string, string>>} as const
}

/** Throws with all problems of a request, if it has any. */
export function assertValidRequest(version: PveVersion, method: string, path: string, params: RawParams = {}): void {
  const problems = requestProblems(version, {method, path, params})
  if (problems.length > 0) throw new Error(problems.join('\n'))
}
