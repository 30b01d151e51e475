import {err, okAsync, ResultAsync} from 'neverthrow'
import {failAsync, type Failure} from '../domain/failure.js'
import {homelab, prose} from '../domain/text/advice.js'
import type {Connection} from '../proxmox/connection.js'
import type {Params} from '../proxmox/encode.js'
import type {Method} from '../proxmox/request-error.js'
import {PVE_VERSIONS} from '../schema/release.js'
import type {PropertySchema} from '../schema/schema.js'
import {parameterErrors, explainProblem} from './parameter-errors.js'
import {requestFailure} from './reply.js'

export interface ApiPath {
  /** Path with placeholders: `/nodes/{node}/status`. */
  readonly path: string
  readonly methods: readonly string[]
  /** Names of the parameters of each method, without those in the path. */
  readonly parameters: Readonly<Record<string, readonly string[]>>
}

interface ApiParameter {
  readonly name: string
  readonly required: boolean
  /** Allowed values: `integer, 1 to 128`, `one of: tcp, udp`. */
  readonly values: string
}

interface ApiMethodDescription {
  readonly method: string
  readonly parameters: readonly ApiParameter[]
}

/** Sends requests to arbitrary API paths, for `homelab proxmox api`. */
export class ApiRepository {
  constructor(private readonly connection: Pick<Connection, 'request'>) {}

  /**
   * @param path below `/api2/json`, as written in Proxmox VE's API viewer
   * @returns the response's `data`
   */
  send(method: Method, path: string, params: Params): ResultAsync<unknown, Failure> {
    return this.connection
      .request(method, path, params)
      .map(({data}) => data)
      .orElse(
        (error) =>
          new ResultAsync(
            requestFailure(error, `${method.toUpperCase()} ${path}`).then((failed) => err(withApiHint(failed))),
          ),
      )
  }

  /** Checks the parameters with the API schema of the release, without sending a request. */
  check(
    method: Method,
    path: string,
    parameters: Readonly<Record<string, string | readonly string[]>>,
    release: string,
  ): ResultAsync<void, Failure> {
    return ResultAsync.fromSafePromise(parameterErrors({release, method, path}, parameters)).andThen((errors) => {
      const all = Object.entries(errors).map(([name, problem]) => `${name}: ${explainProblem(problem, release)}`)
      return all.length === 0
        ? okAsync(undefined)
        : failAsync(
            'invalid-parameter',
            `${method.toUpperCase()} ${path} does not accept these parameters: ${all.join('; ')}`,
            {
              hint: prose`See: ${homelab`proxmox api ${method} ${path} --help`}`,
              details: {parameters: Object.keys(errors)},
            },
          )
    })
  }
}

/** Replaces a failure's hint with one that fits a raw API call, where the user chose the path and parameters. */
function withApiHint(failed: Failure): Failure {
  const isUnknownCall = failed.kind === 'not-supported' && failed.details?.status === 501
  if (!isUnknownCall && failed.kind !== 'invalid-parameter') return failed
  if (failed.details?.reason === 'typo') return failed

  const hint = isUnknownCall
    ? prose`Not every release has every path; see: ${homelab`proxmox api paths`}`
    : 'To list the parameters of this path, run the command with --help'
  return {...failed, hint}
}

/** All API paths of the newest release that we have a description of. */
export async function apiPaths(): Promise<ApiPath[]> {
  const paths = new Map<string, Record<string, string[]>>()
  for (const {method, parameters, template} of (await newestSchema()).methods()) {
    const names = Object.keys(parameters.properties ?? {}).filter((name) => !template.includes(`{${name}}`))
    paths.set(template, {...paths.get(template), [method]: names})
  }

  return [...paths].map(([path, parameters]) => ({path, methods: Object.keys(parameters), parameters}))
}

/** The parameters of a path, by method; empty for an unknown path. */
export async function describePath(path: string): Promise<ApiMethodDescription[]> {
  const schema = await newestSchema()
  return ['GET', 'POST', 'PUT', 'DELETE'].flatMap((method) => {
    const found = schema.match(method, path)
    if (found === undefined) return []

    const {parameters} = found.method
    // Some methods have different parameters for each type of entry.
    const variants = parameters.allOf?.flatMap((variant) => [variant, ...(variant.oneOf ?? [])]) ?? [parameters]
    const properties = Object.assign({}, ...variants.map((variant) => variant.properties ?? {})) as Record<
      string,
      PropertySchema
    >
    return [
      {
        method,
        parameters: Object.entries(properties)
          .filter(([name]) => !(name in found.pathParams))
          .map(([name, property]) => ({name, required: property.optional !== 1, values: describeValues(property)}))
          .sort((a, b) => Number(b.required) - Number(a.required) || a.name.localeCompare(b.name, 'en')),
      },
    ]
  })
}

async function newestSchema() {
  const {loadSchema} = await import('../schema/schema.js')
  return loadSchema(PVE_VERSIONS.at(-1)!)
}

function describeValues({enum: choices, format, maximum, minimum, type = 'string'}: PropertySchema): string {
  if (choices !== undefined) return `one of: ${choices.join(', ')}`
  if (typeof format === 'object') return `${Object.keys(format).join('=…,')}=…`

  const name = typeof format === 'string' ? format : type
  if (maximum !== undefined) return `${name}, ${minimum ?? ''} to ${maximum}`
  return minimum === undefined ? name : `${name}, at least ${minimum}`
}
