import type {HttpMethod} from '../../schema/schema.js'
import {splitAuthuser} from '../access/privileges.js'
import {type Json, permissionError} from './pve-error.js'
import type {TaskBody} from './tasks.js'
import type {World} from './world.js'

/**
 * A validated parameter. As in Proxmox VE, numbers and booleans may still have the text that the client sent; read them with
 * `Call.number`, `Call.flag`, ….
 */
export type ParamValue = boolean | null | number | string | readonly ParamValue[] | {readonly [key: string]: ParamValue}
export type Params = Readonly<Record<string, ParamValue>>

/** An uploaded file on the node that received it. */
export interface Upload {
  readonly filename: string
  readonly size: number
  /** Temporary path on the node, which task logs contain. */
  readonly path: string
  /** The first bytes of the content. */
  readonly head: Buffer
  /** Hash of the content, in hex. */
  digest(algorithm: string): string
}

/** A file to download, which a handler may return instead of JSON. */
export class Download {
  /** @param isGzipped true if it is always sent compressed */
  constructor(
    readonly contentType: string,
    readonly content: Buffer | string,
    readonly isGzipped = false,
  ) {}
}

/** Handles a call, or throws a PveError. Only asynchronous if it has to wait for something. */
export type Handler = (call: Call) => Download | Json | Promise<Download | Json | void> | void

/** Handlers by method and path, e.g. `'GET /nodes/{node}/status'`, with the same placeholders as in the schema. */
export type Routes = Readonly<Record<string, Handler>>

interface CallParts {
  readonly method: HttpMethod
  readonly template: string
  readonly params: Params
  readonly raw: Params
  readonly user: string
  readonly via: string
  readonly node: string
  readonly worker?: string
  readonly world: World
  readonly upload?: Upload
  /** True for calls of the HA manager. */
  readonly byHa?: boolean
}

/** A call of an API method after authentication, permission check, forwarding and validation. Independent of HTTP. */
export class Call {
  readonly method: HttpMethod
  /** `/nodes/{node}/qemu/{vmid}` */
  readonly template: string
  readonly params: Params
  /** Parameters of path and request before their validation, because Proxmox VE returns some of them with the type that the client sent. */
  readonly raw: Params
  /** The caller: `user@realm` or `user@realm!token`. */
  readonly user: string
  /** The caller without the token. */
  readonly userid: string
  readonly tokenid: string | undefined
  /** The node that received the request. */
  readonly via: string
  /** The node that executes the call: for forwarded methods that of the path, otherwise `via`. Use this, not `params.node`. */
  readonly node: string
  /** The server process that handles the request; absent for a new one. */
  readonly worker: string | undefined
  readonly world: World
  readonly upload: Upload | undefined
  /** True for calls of the HA manager, which may control its own resources. */
  readonly byHa: boolean
  /** The field `total` next to `data` in the reply; omitted if it is 0, as in Proxmox VE. */
  total = 0
  changes = ''

  constructor(parts: CallParts) {
    this.method = parts.method
    this.template = parts.template
    this.params = parts.params
    this.raw = parts.raw
    this.user = parts.user
    ;({userid: this.userid, tokenid: this.tokenid} = {tokenid: undefined, ...splitAuthuser(parts.user)})
    this.via = parts.via
    this.node = parts.node
    this.worker = parts.worker
    this.world = parts.world
    this.upload = parts.upload
    this.byHa = parts.byHa ?? false
  }

  /** True for root@pam with a ticket, but not for his tokens. */
  get isRootPam(): boolean {
    return this.user === 'root@pam'
  }

  /** A parameter as text; undefined if it was not sent. */
  text(name: string): string | undefined {
    const value = this.params[name]
    return value === undefined || value === null ? undefined : String(value)
  }

  /** A required parameter as text. */
  required(name: string): string {
    const value = this.text(name)
    if (value === undefined) throw new Error(`parameter ${name} is not declared as required`)
    return value
  }

  /** A numeric parameter. */
  number(name: string): number | undefined {
    const text = this.text(name)
    return text === undefined ? undefined : Number(text)
  }

  /** A boolean parameter; undefined if it was not sent. */
  flag(name: string): boolean | undefined {
    const value = this.params[name]
    return value === undefined || value === null
      ? undefined
      : !['', '0', 'false', 'no', 'off'].includes(String(value).toLowerCase())
  }

  /** A list parameter: an array, or text separated by comma, semicolon, blank or NUL. */
  list(name: string): readonly string[] {
    const value = this.params[name]
    if (value === undefined || value === null) return []
    return Array.isArray(value)
      ? value.map(String)
      : String(value)
          .split(/[\s,;\0]+/)
          .filter((item) => item !== '')
  }

  get vmid(): number {
    return Number(this.required('vmid'))
  }

  /** True if the caller has all of these privileges on the path. */
  has(path: string, ...privileges: readonly string[]): boolean {
    return this.world.access.has(this.user, path, ...privileges)
  }

  /** True if the caller has one of these privileges on the path. */
  hasAny(path: string, ...privileges: readonly string[]): boolean {
    return privileges.some((priv) => this.has(path, priv))
  }

  /** @throws PveError 403 `Permission check failed (PATH, PRIV)` with the first missing privilege */
  check(path: string, ...privileges: readonly string[]): void {
    for (const priv of privileges) if (!this.has(path, priv)) permissionError(`${path}, ${priv}`)
  }

  /** @throws PveError 403 `Permission check failed (PATH, A|B)` if the caller has none of these privileges */
  checkAny(path: string, ...privileges: readonly string[]): void {
    if (!this.hasAny(path, ...privileges)) permissionError(`${path}, ${privileges.join('|')}`)
  }

  /** Starts a task on the executing node on behalf of the caller, and returns its UPID. */
  startTask(type: string, id: number | string, body: TaskBody): string {
    const start = {node: this.node, type, id, user: this.user}
    if (!this.byHa) return this.world.tasks.start(start, body)
    return this.world.tasks.start(start, (task) => {
      task.log('task started by HA resource agent')
      return body(task)
    })
  }
}
