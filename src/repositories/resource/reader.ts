import {okAsync, type ResultAsync} from 'neverthrow'
import type {Parameters, Values} from '../../domain/entry/kind.js'
import {failAsync, type Failure} from '../../domain/failure.js'
import {homelab, prose} from '../../domain/text/advice.js'
import {errorsByParameter} from '../../proxmox/reply.js'
import {ParameterSet} from '../../schema/parameter-set.js'
import {isDescribed, releaseOfVersion, schemaVersionFor} from '../../schema/release.js'
import {loadSchema, type Schema} from '../../schema/schema.js'
import {validateParameters} from '../../schema/validate.js'
import type {EntryRequest} from '../entry.js'
import {objectionWarning, explainProblem} from '../parameter-errors.js'
import type {Pve} from '../pve.js'
import {requestRecord, requestRows} from '../reply.js'

/** The API schema of the server's release. It is loaded once, and shared by all readers. */
export class ReleaseSchema {
  /** E.g. `9.2`. */
  readonly release: string
  /** False for servers newer than all complete descriptions, whose unknown parameters may be valid. */
  readonly isExact: boolean
  private readonly schema: Schema
  private readonly sets = new Map<string, ParameterSet>()

  /** @param version of the server, e.g. `9.2.11` */
  constructor(private readonly version: string) {
    this.release = releaseOfVersion(version)
    this.isExact = isDescribed(version)
    this.schema = loadSchema(schemaVersionFor(version))
  }

  /** @param methods e.g. `PUT /storage/{storage}` */
  parameters(...methods: readonly string[]): ParameterSet {
    const known = this.sets.get(methods.join()) ?? new ParameterSet(this.schema, methods)
    this.sets.set(methods.join(), known)
    return known
  }

  /** The reasons why the server would reject a request, by parameter. Empty unless the description is exact. */
  errors(request: EntryRequest): [string, string][] {
    return this.isExact ? this.objections(request) : []
  }

  /**
   * The same reasons as warnings, for a newer server. Empty if the description is exact.
   * @param ignored parameters whose values are only placeholders
   */
  warnings(request: EntryRequest, ignored: readonly string[] = []): string[] {
    if (this.isExact) return []
    return this.objections(request)
      .filter(([name]) => !ignored.includes(name))
      .map(([name, reason]) => objectionWarning(name, reason))
  }

  private objections({method, parameters, path}: EntryRequest): [string, string][] {
    const found = this.schema.match(method.toUpperCase(), path.replaceAll('%2F', '/'))
    if (found === undefined) return []

    // Only the server knows its custom CPU models, so any name is accepted.
    const context = {customCpuModels: {has: () => true}}
    const checked = validateParameters(found.method, {...found.pathParams, ...parameters}, context)
    const errors = Object.entries(checked.ok ? {} : errorsByParameter(checked.errors))
    return errors.map(([name, problem]) => [name.replace(/\[\d+\]$/, ''), explainProblem(problem, this.version)])
  }
}

/** Reads the cluster at one moment: each request is sent at most once. Use `fresh` to see later changes. */
export class ClusterReader {
  readonly #answers = new Map<unknown, unknown>()

  constructor(
    readonly pve: Pve,
    readonly api: ReleaseSchema,
  ) {}

  fresh(): ClusterReader {
    return new ClusterReader(this.pve, this.api)
  }

  /** Caches a lookup for this reader. The function is the cache key, so pass the same function object each time. */
  once<T>(lookup: (reader: ClusterReader) => T): T {
    return this.#remember(lookup, () => lookup(this))
  }

  /** A GET request whose response is a list of objects. */
  rows(path: string, parameters: Parameters = {}): ResultAsync<Values[], Failure> {
    return requestRows(`read ${path}`, () => this.#get(path, parameters))
  }

  /** A GET request whose response is an object. */
  object(path: string, parameters: Parameters = {}): ResultAsync<Values, Failure> {
    return requestRecord(`read ${path}`, () => this.#get(path, parameters))
  }

  /**
   * Proxmox VE silently omits from its lists anything that a login may not see. Call this before you conclude from a list that
   * something does not exist.
   * @param path in the permission tree, e.g. `/storage/nas`
   * @param privileges one of them is enough
   * @param below true to require the privilege on everything below the path too
   * @returns `permission` if the login has none of the privileges
   */
  requireAudit(path: string, privileges: readonly string[], below = false): ResultAsync<void, Failure> {
    return this.object('/access/permissions', {path}).andThen((answer) => {
      const granted = (Object.values(answer)[0] ?? {}) as Values
      const isGranted = (privilege: string) => (below ? Number(granted[privilege]) === 1 : privilege in granted)
      if (privileges.some(isGranted)) return okAsync(undefined)

      const hint = prose`To grant it: ${homelab`proxmox acl add ${path} --role PVEAuditor`}, with --user or --token`
      return failAsync('permission', `this login lacks ${privileges[0]} on ${path}`, {hint})
    })
  }

  #get(path: string, parameters: Parameters): Promise<unknown> {
    return this.#remember(JSON.stringify([path, parameters]), async () => {
      const reply = await this.pve.connection.request('get', path, parameters)
      if (reply.isErr()) throw reply.error
      return reply.value.data
    })
  }

  #remember<T>(key: unknown, create: () => T): T {
    if (!this.#answers.has(key)) this.#answers.set(key, create())
    return this.#answers.get(key) as T
  }
}
