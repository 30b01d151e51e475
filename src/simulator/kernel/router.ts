import type {MethodSchema, SchemaMatch} from '../../schema/schema.js'
import {Call, type Download, type Handler, type ParamValue, type Routes, type Upload} from './call.js'
import {type Json, paramError, permissionError, PveError} from './pve-error.js'
import type {World} from './world.js'

/** Parameters as the client sent them: repeated keys are arrays, and JSON bodies may contain other types. */
type RawParams = Readonly<Record<string, ParamValue>>

/** Checks of a call that only depend on the API description, the ACL and the parameters. */
export interface FrontDoor {
  /** Throws a 403. `params` are not validated yet. */
  checkPermission(method: MethodSchema, user: string, params: RawParams, world: World): void
  /** Returns validated parameters, or throws a 400 with the errors. */
  validate(method: MethodSchema, params: RawParams): Readonly<Record<string, ParamValue>>
}

/** Checks of a call that depend on the state of the cluster. */
interface Gate {
  /** Throws, or rejects after some time, to refuse the call. Undefined lets it continue at once. */
  before(call: Call): Promise<void> | undefined
  /** Like `before`, for the methods that the node's privileged daemon handles. */
  beforeProtected?(call: Call): Promise<never> | undefined
  /** Number of seconds to delay the reply. */
  delay(call: Call, result: unknown): number
}

export interface ApiRequest {
  readonly method: string
  /** Decoded path below `/api2/json`. */
  readonly path: string
  readonly params: RawParams
  /** `user@realm` or `user@realm!token`; undefined for a call without a login. */
  readonly user: string | undefined
  readonly via: string
  /** The process of the node's API server that handles the call. */
  readonly worker?: string
  readonly upload?: Upload
}

export interface ApiResult {
  readonly data: Json
  readonly total?: number
  readonly changes?: string
}

/** An error of the proxy to another node: only a status line, without a body. */
export class ProxyError extends Error {
  constructor(
    readonly status: number,
    readonly reason: string,
  ) {
    super(reason)
  }
}

/** Finds and runs the handler of a call, with all checks in the order of the real server. */
export class Router {
  /** Called methods without a handler, with the number of calls. */
  readonly missing = new Map<string, number>()

  constructor(
    private readonly routes: Routes,
    private readonly frontDoor: FrontDoor,
    private readonly gate?: Gate,
  ) {}

  /**
   * The method of a request.
   * @throws PveError 501 if the API description has none
   */
  match(world: World, request: Pick<ApiRequest, 'method' | 'path'>): SchemaMatch {
    const found = world.schema.match(request.method, request.path)
    if (!found) throw new PveError(501, `Method '${request.method} ${normalPath(request.path)}' not implemented`)
    return found
  }

  /** Handles a call. Synchronous if the handler is. */
  handle(
    world: World,
    request: ApiRequest,
    found = this.match(world, request),
  ): ApiResult | Download | Promise<ApiResult | Download> {
    const {method} = found
    const params = this.checkPermission(world, request, found)
    const user = request.user ?? ''
    const forwarded = method.proxyto === undefined ? undefined : String(params[method.proxyto])
    const target = forwarded === undefined ? request.via : route(world, request.via, forwarded)
    if (typeof target !== 'string') return this.fail(world, target)
    if (method.protected && world.store.of('nodes').get(target)?.daemonDown) {
      return this.fail(world, {status: 595, reason: 'Connection refused', delay: 0})
    }

    const validated = this.frontDoor.validate(method, params)
    const key = `${method.method} ${method.template}`
    const handler = this.routes[key]
    if (!handler) {
      this.missing.set(key, (this.missing.get(key) ?? 0) + 1)
      throw new PveError(500, `simulator: ${key} is not simulated`)
    }

    const call = new Call({
      method: method.method,
      template: method.template,
      params: validated,
      raw: params,
      user,
      via: request.via,
      node: target,
      world,
      ...(request.worker !== undefined && {worker: request.worker}),
      ...(request.upload && {upload: request.upload}),
    })
    const blocked = method.protected ? this.gate?.beforeProtected?.(call) : undefined
    if (blocked !== undefined) return blocked
    return this.gate === undefined ? run(handler, call) : passGate(this.gate, handler, call)
  }

  /** Merges the parameters of path and request, and checks the caller's permissions. */
  checkPermission(world: World, request: ApiRequest, {method, pathParams}: SchemaMatch): RawParams {
    const params: Record<string, ParamValue> = {...request.params}
    for (const [name, value] of Object.entries(pathParams)) {
      const given = params[name]
      if (given !== undefined && String(given) !== value) {
        paramError({[name]: 'duplicate parameter (already defined in URI) with conflicting values!'})
      }

      params[name] = value
    }

    if (request.user?.includes('!') && !method.allowToken) {
      permissionError(`URI '${normalPath(request.path)}' not available with API token, need proper ticket.\n`)
    }

    this.frontDoor.checkPermission(method, request.user ?? '', params, world)
    return params
  }

  /**
   * @param params merged parameters of path and request
   * @throws PveError 400 with the errors of all invalid parameters
   */
  checkParameters(params: RawParams, {method}: SchemaMatch): void {
    this.frontDoor.validate(method, params)
  }

  private async fail(
    world: World,
    {status, reason, delay}: {status: number; reason: string; delay: number},
  ): Promise<never> {
    if (delay > 0) await world.clock.sleep(delay, {lasting: true})

    throw new ProxyError(status, reason)
  }
}

function passGate(gate: Gate, handler: Handler, call: Call): ApiResult | Download | Promise<ApiResult | Download> {
  const enter = (): ApiResult | Download | Promise<ApiResult | Download> => {
    const result = run(handler, call)
    return result instanceof Promise ? result.then(leave) : leave(result)
  }

  const leave = (result: ApiResult | Download): ApiResult | Download | Promise<ApiResult | Download> => {
    const seconds = gate.delay(call, 'data' in result ? result.data : undefined)
    return seconds > 0 ? call.world.clock.sleep(seconds, {lasting: true}).then(() => result) : result
  }

  const entry = gate.before(call)
  if (entry === undefined) return enter()
  return entry.then(() => {
    // the node has lost its power while the call was waiting
    if (call.world.store.of('nodes').get(call.node)?.power === 'off') throw new ProxyError(596, 'Broken pipe')
    return enter()
  })
}

function run(handler: Handler, call: Call): ApiResult | Download | Promise<ApiResult | Download> {
  const finish = (data: Awaited<ReturnType<Handler>>): ApiResult | Download => {
    if (data !== null && typeof data === 'object' && 'contentType' in data && 'isGzipped' in data) {
      return data as Download
    }

    return {
      data: (data ?? null) as Json,
      ...(call.total > 0 && {total: call.total}),
      ...(call.changes !== '' && {changes: call.changes}),
    }
  }

  const data = handler(call)
  return data instanceof Promise ? data.then(finish) : finish(data)
}

/** The node that executes a forwarded call, or why it cannot be reached (docs/proxmox/cluster.md, "Unknown nodes"). */
function route(world: World, via: string, name: string): string | {status: number; reason: string; delay: number} {
  if (name === 'localhost') return via

  const node = world.store.of('nodes').get(name)
  if (node?.resolves) return world.unreachable(via, node) ?? name

  const known = [...world.store.of('nodes').keys()].some(
    (known) => known === name.toLowerCase() || name.startsWith(`${known}.`),
  )
  if (!node && (known || /^\d+(?:\.\d+){3}$/.test(name))) {
    return {status: 596, reason: 'error:0A000086:SSL routines::certificate verify failed', delay: 0}
  }

  throw new PveError(
    500,
    `hostname lookup '${name}' failed - failed to get address info for: ${name}: Name or service not known`,
  )
}

const normalPath = (path: string): string => `/${path.split('/').filter(Boolean).join('/')}`
