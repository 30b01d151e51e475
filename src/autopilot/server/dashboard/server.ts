import https from 'node:https'
import net, {type AddressInfo, type Socket} from 'node:net'
import {createAdaptorServer} from '@hono/node-server'
import type {Hono} from 'hono'
import {ResultAsync} from 'neverthrow'
import type {Certificate} from '../../../domain/access/certificate.js'
import {failure, type Failure} from '../../../domain/failure.js'
import type {Autopilot} from '../../core/autopilot.js'
import {answerPlainHttp} from './access/plain-http.js'
import {dashboard} from './app.js'
import type {Site} from './site.js'

/** The first byte of a TLS connection (RFC 8446, section 5.1). */
const TLS_HANDSHAKE = 22
/** Time limit for connections that do not begin a TLS handshake. */
const PLAIN_MS = 30_000
/**
 * Connection limit. An unfinished TLS handshake takes 50 kB, so an unauthenticated client could otherwise use up the
 * memory that backups need.
 */
const MAX_CONNECTIONS = 256

interface Listen {
  readonly host: string
  /** Port to listen on; 0 for any free port. */
  readonly port: number
  /** The TLS certificate. Absent for plain HTTP. */
  readonly certificate?: Certificate | undefined
}

interface RunningDashboard {
  readonly url: string
  /** Closes the server, including requests in progress. */
  close(): Promise<void>
}

/**
 * Serves the dashboard until `close` is called. Fails with `conflict` if the port is in use, `permission` if it is
 * privileged, `usage` if this machine lacks the address, and otherwise `unexpected`.
 */
export function startDashboard(
  autopilot: Autopilot,
  site: Site,
  {certificate, host, port}: Listen,
): ResultAsync<RunningDashboard, Failure> {
  const app = dashboard(autopilot, site)
  const {server, disconnect} = certificate === undefined ? plainServer(app) : tlsServer(app, certificate)
  server.maxConnections = MAX_CONNECTIONS
  const close = (): Promise<void> =>
    new Promise((resolve) => {
      server.close(() => resolve())
      disconnect()
    })
  const listening = new Promise<RunningDashboard>((resolve, reject) => {
    server.once('error', reject)
    server.listen(port, host, () => {
      server.off('error', reject).on('error', site.onError)
      const {port: chosen} = server.address() as AddressInfo
      resolve({
        url: `${certificate === undefined ? 'http' : 'https'}://${host.includes(':') ? `[${host}]` : host}:${chosen}/`,
        close,
      })
    })
  })
  return ResultAsync.fromPromise(listening, (error) => asFailure(error as NodeJS.ErrnoException, `${host}:${port}`))
}

interface Listener {
  readonly server: net.Server
  /** Closes all client connections of the dashboard server. */
  readonly disconnect: () => void
}

function plainServer({fetch}: Hono): Listener {
  const server = createAdaptorServer({fetch})
  return {server, disconnect: () => 'closeAllConnections' in server && server.closeAllConnections()}
}

/**
 * Serves HTTPS, and also answers plain HTTP on the same port. This keeps `http://` URLs working in links, check-in
 * scripts and uptime monitors.
 */
function tlsServer(app: Hono, {cert, key}: Certificate): Listener {
  const secure = createAdaptorServer({fetch: app.fetch, createServer: https.createServer, serverOptions: {cert, key}})
  const sockets = new Set<Socket>()
  const server = net.createServer({noDelay: true}, (socket) => {
    const timer = setTimeout(() => socket.destroy(), PLAIN_MS).unref()
    sockets.add(socket)
    socket.on('error', () => socket.destroy())
    socket.once('close', () => {
      clearTimeout(timer)
      sockets.delete(socket)
    })
    socket.once('data', (first: Buffer) => {
      if (first[0] !== TLS_HANDSHAKE) return answerPlainHttp(socket, first, app)

      clearTimeout(timer)
      socket.pause().unshift(first)
      secure.emit('connection', socket)
    })
  })
  // Forward the `listening` event to the HTTPS server. Without that event, Node does not enforce the timeouts for slow
  // requests.
  server.once('listening', () => secure.emit('listening'))
  const disconnect = (): void => {
    secure.close(() => {})
    for (const socket of sockets) socket.destroy()
  }

  return {server, disconnect}
}

function asFailure({code, message}: NodeJS.ErrnoException, address: string): Failure {
  if (code === 'EADDRINUSE') {
    return failure('conflict', `cannot listen on ${address}: the port is in use`, {
      hint: 'Choose another port, e.g. --listen 127.0.0.1:8418',
    })
  }

  if (code === 'EACCES') {
    return failure('permission', `cannot listen on ${address}: permission denied`, {
      hint: 'Choose a port above 1023 with --listen',
    })
  }

  if (code === 'EADDRNOTAVAIL' || code === 'ENOTFOUND') {
    return failure(
      'usage',
      `cannot listen on ${address}: this machine does not have this address on any network interface`,
      {
        hint: 'Choose another address with --listen',
      },
    )
  }

  return failure('unexpected', `cannot listen on ${address}: ${message}`)
}
