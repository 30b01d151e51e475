import {ResultAsync, type Result} from 'neverthrow'
import {proxmoxApi, type Proxmox} from 'proxmox-api'
import type {Failure} from '../domain/failure.js'
import type {Bitmap} from '../domain/shell/png.js'
import type {Terminal} from '../domain/shell/terminal.js'
import {Secret} from '../domain/text/secret.js'
import {systemClock} from '../domain/time/clock.js'
import type {TerminalAddress, TerminalOptions} from './console/terminal.js'
import type {CaptureOptions} from './console/vnc.js'
import type {Params} from './encode.js'
import type {EndpointInfo} from './endpoints.js'
import {Engine, type DownloadOptions, type EngineDeps, type RequestOptions, type UploadOptions} from './engine.js'
import type {Reply} from './reply.js'
import {RequestError, type Method} from './request-error.js'
import type {ConnectionSettings, Credentials, ConnectionState} from './settings.js'
import {StorageWatch} from './storage-watch.js'
import type {UploadForm} from './upload.js'

/** A connection to one cluster, with one login. */
export interface Connection {
  /**
   * Typed requests for all paths, e.g. `api.nodes.$('pve1').qemu.$get()`. They return the `data` of the response, and reject only
   * with a RequestError.
   */
  readonly api: Proxmox.Api
  /** Like `api`, but the signal aborts the requests. */
  abortable(signal: AbortSignal): Proxmox.Api
  /** Sends a request to any path below `/api2/json`, and returns the whole response, not only `data`. Write `/` within a segment as `%2F`. */
  request(method: Method, path: string, params?: Params, options?: RequestOptions): ResultAsync<Reply, RequestError>
  /**
   * Streams a form with a file to a single endpoint, without repeating it. If the problem is `unfinished` or `source`,
   * the server did not receive the complete file and changed nothing.
   */
  upload(path: string, form: UploadForm, options?: UploadOptions): ResultAsync<Reply, RequestError>
  /** Streams a file of any size from a path below `/api2/json`. After a failure, a part of it may have been delivered. */
  download(path: string, params: Params, options: DownloadOptions): ResultAsync<void, RequestError>
  /**
   * Joins a terminal that was started with `termproxy`. The request is `GET …/vncwebsocket`, at the endpoint that started the
   * terminal.
   * @returns undefined if the terminal did not accept its ticket
   */
  joinTerminal(address: TerminalAddress, options: TerminalOptions): ResultAsync<Terminal | undefined, RequestError>
  /** Reads a screen that was opened with `vncproxy`. The inner result is that of the VNC session. */
  captureScreen(address: TerminalAddress, options: CaptureOptions): ResultAsync<Result<Bitmap, Failure>, RequestError>
  /** The endpoint that answered last, and all known endpoints; for messages. */
  readonly endpoints: {readonly current: EndpointInfo | undefined; list(): readonly EndpointInfo[]}
  readonly storageWatch: StorageWatch
  /** The server's clock, in ms since 1970. Ages and dates of server data are calculated with this time. */
  serverTime(): number
  /**
   * True if the server is `homelab simulator`. Known after the first request, so before any node or guest address is
   * contacted.
   */
  isSimulator(): boolean
  /** Learns the addresses and fingerprints of all nodes with two requests. */
  learnEndpoints(): ResultAsync<readonly EndpointInfo[], RequestError>
  /** The ticket of a password login; undefined for an API token, and before the first request. */
  ticket(): Promise<Secret | undefined>
  /** Exports endpoints and login for `resumeSession`. */
  session(): Promise<ConnectionState>
  /** Aborts all requests and closes all connections. */
  close(): void
}

export type ConnectionDeps = Partial<EngineDeps> & {readonly storageWatch?: StorageWatch | undefined}

/** Creates a connection to a cluster. Nothing is sent before the first request. */
export function openConnection(settings: ConnectionSettings, deps: ConnectionDeps = {}): Connection {
  const engine = new Engine(settings, {clock: systemClock, random: Math.random, ...deps})
  const request: Connection['request'] = (method, path, params, options) =>
    ResultAsync.fromPromise(engine.request(method, path, params, options), (error) => asRequestError(error, method))
  const apiWith = (options: RequestOptions): Proxmox.Api => {
    const doRequest = async (method: string, path: string, _template: string, params?: Params): Promise<unknown> =>
      (await engine.request(method as Method, path.replace(/^\/api2\/json/, ''), params, options)).data
    // The path builder exposes the object that it is given, so that object must not contain secrets.
    return proxmoxApi({doRequest})
  }

  const opener = ({endpoint, path, port, ticket}: TerminalAddress, signal: AbortSignal | undefined) => {
    const params = {port, vncticket: ticket.reveal()}
    return (onMessage: TerminalOptions['onOutput']) =>
      engine.openChannel(endpoint, `${path}/vncwebsocket`, params, {onMessage, signal})
  }

  const join = async (address: TerminalAddress, options: TerminalOptions): Promise<Terminal | undefined> => {
    const {joinTerminal} = await import('./console/terminal.js')
    return joinTerminal(address, opener(address, options.signal), options)
  }

  const capture = async (address: TerminalAddress, options: CaptureOptions): Promise<Result<Bitmap, Failure>> => {
    const {captureScreen} = await import('./console/vnc.js')
    return captureScreen(opener(address, options.signal), options)
  }

  return {
    api: apiWith({}),
    abortable: (signal) => apiWith({signal}),
    request,
    upload: (path, form, options) =>
      ResultAsync.fromPromise(engine.upload(path, form, options), (error) => asRequestError(error, 'post')),
    download: (path, params, options) =>
      ResultAsync.fromPromise(engine.download(path, params, options), (error) => asRequestError(error, 'get')),
    joinTerminal: (address, options) =>
      ResultAsync.fromPromise(join(address, options), (error) => asRequestError(error, 'get')),
    captureScreen: (address, options) =>
      ResultAsync.fromPromise(capture(address, options), (error) => asRequestError(error, 'get')),
    endpoints: engine.endpoints,
    storageWatch: deps.storageWatch ?? new StorageWatch(),
    serverTime: () => engine.serverTime(),
    isSimulator: () => engine.isSimulator(),
    learnEndpoints: () =>
      request('get', '/cluster/status')
        .andThen(() => request('get', '/nodes'))
        .map(() => engine.endpoints.list()),
    ticket: () => engine.ticket().then((ticket) => (ticket === undefined ? undefined : new Secret(ticket))),
    session: () => engine.session(),
    close: () => engine.close(),
  }
}

/**
 * Opens a connection with the endpoints and login of another one. It never prompts, and reads and writes no files.
 * @param maxConnections limits the number of sockets
 */
export function resumeSession(
  {endpoints, learned, login, proxy, trust}: ConnectionState,
  deps: ConnectionDeps,
  maxConnections?: number,
): Connection {
  return openConnection(
    {
      endpoints,
      proxy,
      trust,
      ...(maxConnections !== undefined && {maxConnections}),
      ...(login !== undefined && {credentials: sessionCredentials(login)}),
    },
    {...deps, endpointMemory: {load: () => learned, save: () => {}}},
  )
}

function sessionCredentials({kind, name, secret}: NonNullable<ConnectionState['login']>): Credentials {
  return kind === 'token'
    ? {kind, id: name, secret: new Secret(secret)}
    : {kind, username: name, password: new Secret(secret)}
}

/** The engine only throws RequestError. Any other error is a bug, and must not be mistaken for a server response. */
function asRequestError(error: unknown, method: Method): RequestError {
  if (error instanceof RequestError) return error

  throw error instanceof Error ? error : new Error(`unexpected ${method} failure`)
}
