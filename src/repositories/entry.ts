import {err, okAsync, ResultAsync} from 'neverthrow'
import {
  entryFrom,
  fillPath,
  flagOf,
  namesIn,
  type Entry,
  type EntryKind,
  type Parameters,
  type Place,
  type Values,
} from '../domain/entry/kind.js'
import {failAsync, type Failure} from '../domain/failure.js'
import type {Connection} from '../proxmox/connection.js'
import type {Method} from '../proxmox/request-error.js'
import {parameterErrors, parameterType, explainProblem} from './parameter-errors.js'
import {requestFailure} from './reply.js'
import {logWrite} from './work-log.js'

/** An existing entry. */
export interface FoundEntry {
  readonly entry: Entry
  /** The entry as the API returns it. */
  readonly row: Values
}

export interface EntryRequest {
  readonly method: Method
  readonly path: string
  readonly parameters: Parameters
}

/**
 * Reads and changes configuration entries of any type, such as users or firewall rules, as described by an `EntryKind`.
 */
export class EntryRepository {
  constructor(private readonly connection: Pick<Connection, 'request'>) {}

  list(kind: EntryKind, {base, values}: Place): ResultAsync<FoundEntry[], Failure> {
    const {parameters = {}, path = kind.path, rows = (data: readonly Values[]) => data} = kind.list ?? {}
    const request: EntryRequest = {method: 'get', path: fillPath(base + path, values), parameters}
    return this.send(`list the ${kind.plural ?? `${kind.noun}s`}`, request).map((data) =>
      rows(Array.isArray(data) ? (data as Values[]) : []).map((row) => ({entry: entryFrom(kind, row), row})),
    )
  }

  /** Reads a single entry, with the fields that the list omits. */
  read(kind: EntryKind, place: Place, listed: Values): ResultAsync<FoundEntry, Failure> {
    const request = this.requestFor(kind, place, 'get', String(listed[kind.id] ?? ''), {}, listed)
    return this.send(`read the ${kind.noun}`, {...request, parameters: {}}).map((data) => {
      const row = {...listed, ...(typeof data === 'object' && data)}
      return {entry: entryFrom(kind, row), row}
    })
  }

  /**
   * Builds the request for an entry.
   * @param known the existing entry, because some paths contain its fields
   */
  requestFor(
    kind: EntryKind,
    {base, values}: Place,
    method: Method,
    id: string,
    parameters: Parameters,
    known: Values = {},
  ): EntryRequest {
    const isNew = method === 'post'
    const {entryPath = kind.isSingle === true ? kind.path : `${kind.path}/{${kind.id}}`, idParts} = kind
    const own = typeof entryPath === 'string' ? entryPath : entryPath(id)
    const template = base + (isNew && kind.isNamedByPath !== true ? kind.path : own)
    const ids = kind.isSingle === true || (isNew && kind.isNumbered === true) ? {} : (idParts?.(id) ?? {[kind.id]: id})
    const all = {...(isNew && kind.constant), ...ids, ...withoutOffFlags(kind, parameters, isNew)}
    const named = new Set(namesIn(template))
    return {
      method,
      path: fillPath(template, {...known, ...values, ...all}),
      parameters: Object.fromEntries(Object.entries(all).filter(([name]) => !named.has(name))),
    }
  }

  /**
   * Sends a request from `requestFor`.
   * @returns the `data` of the response
   */
  sendRequest(what: string, request: EntryRequest): ResultAsync<unknown, Failure> {
    return this.send(what, request)
  }

  /**
   * Runs an action of an entry: `POST {path}`.
   * @returns the `data` of the response, which is the UPID of a task
   */
  act(what: string, path: string, id: string, parameters: Parameters = {}): ResultAsync<unknown, Failure> {
    return this.send(what, {method: 'post', path: fillPath(path, {id}), parameters})
  }

  /**
   * Checks a request with the API schema of the release, without sending it. The `invalid-parameter` failure names the first
   * invalid parameter.
   */
  check(
    kind: EntryKind,
    id: string,
    {method, parameters, path}: EntryRequest,
    release: string,
  ): ResultAsync<void, Failure> {
    if (Object.values(kind.idParts?.(id) ?? {}).includes('')) {
      return failAsync('invalid-parameter', `invalid ${kind.noun} "${id}"`, {
        hint: `Use the form ${kind.example}`,
        details: {field: 'ID', value: id},
      })
    }

    return ResultAsync.fromSafePromise(parameterErrors({release, method, path}, parameters)).andThen((errors) => {
      const [first] = Object.entries(errors)
      if (first === undefined) return okAsync<void, Failure>(undefined)

      const [name, problem] = first
      const isId = name === kind.id || kind.idParts?.(id)[name] !== undefined
      const field = isId ? 'ID' : `--${flagFor(kind, name)}`
      const isSecret = Object.values(kind.fields).some(({api, type}) => api === name && type === 'secret')
      const printableValue = isSecret ? undefined : parameters[name]
      const value = isId ? id : printableValue
      const message = invalidValueMessage(field, value, explainProblem(problem, release))
      return failAsync('invalid-parameter', message, {
        ...(isId && kind.example !== '' && {hint: `For example: ${kind.example}`}),
        details: {field, parameter: name, ...(value !== undefined && {value})},
      })
    })
  }

  /**
   * Returns the parameters that unset fields: `delete`, or empty values if the API method has no `delete` parameter.
   */
  async unsetParameters({method, path}: EntryRequest, names: readonly string[], release: string): Promise<Parameters> {
    if (names.length === 0) return {}

    const type = await parameterType({release, method, path}, 'delete')
    // For a pool, `delete` is a boolean that removes members.
    if (type === false || type === 'boolean') return Object.fromEntries(names.map((name) => [name, '']))
    return {delete: type === 'array' ? names : names.join(',')}
  }

  /** The last lines of a firewall's log, oldest first; `GET …/firewall/log`, which counts from the start of the log. */
  log({base, values}: Place, limit: number): ResultAsync<string[], Failure> {
    const read = (start: number, count: number) =>
      this.reply('read the log of the firewall', {
        method: 'get',
        path: fillPath(`${base}/log`, values),
        parameters: {start: String(start), limit: String(count)},
      })
    return read(0, 1)
      .andThen(({total = limit}) => read(Math.max(0, total - limit), limit))
      .map(({data}) => (Array.isArray(data) ? (data as Values[]) : []).map(({t}) => String(t)))
      // Proxmox VE returns the line `no content` for an empty log.
      .map((lines) => (lines.join() === 'no content' ? [] : lines))
  }

  /** Adds the digest of the entry, so that the server refuses the change if another user has modified the entry since it was read. */
  async withDigest(request: EntryRequest, {digest}: Values, release: string): Promise<EntryRequest> {
    const isTaken = typeof digest === 'string' && (await parameterType({release, ...request}, 'digest')) === 'string'
    return isTaken ? {...request, parameters: {...request.parameters, digest}} : request
  }

  private send(what: string, request: EntryRequest): ResultAsync<unknown, Failure> {
    return this.reply(what, request).map(({data}) => {
      if (request.method !== 'get') logWrite(what, data)
      return data
    })
  }

  private reply(what: string, {method, parameters, path}: EntryRequest) {
    return this.connection
      .request(method, path, parameters)
      .orElse((error) => new ResultAsync(requestFailure(error, what).then((failed) => err(failed))))
  }
}

/**
 * The server enables some flags whenever they are sent, whatever their value. Such a flag must be deleted to disable
 * it.
 */
function withoutOffFlags({fields}: EntryKind, parameters: Parameters, isNew: boolean): Parameters {
  const off = Object.values(fields)
    .filter(({api, isOnIfSent}) => isOnIfSent && parameters[api] === '0')
    .map(({api}) => api)
  const rest = Object.fromEntries(Object.entries(parameters).filter(([name]) => !off.includes(name)))
  return isNew || off.length === 0 ? rest : {...rest, delete: [parameters['delete'] ?? [], off].flat().join(',')}
}

/** @param name a parameter, or one of its values: `map[0]` */
function flagFor({fields}: EntryKind, name: string): string {
  const parameter = name.replace(/\[\d+\]$/, '')
  return flagOf(Object.entries(fields).find(([, {api}]) => api === parameter)?.[0] ?? parameter)
}

function invalidValueMessage(field: string, value: unknown, reason: string): string {
  if (value !== undefined) return `invalid value for ${field}: "${String(value)}" (${reason})`
  return reason === 'missing' ? `missing ${field}` : `${field}: ${reason}`
}
