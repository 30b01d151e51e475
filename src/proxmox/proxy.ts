import net from 'node:net'
import {unescape} from 'node:querystring'
import type {TLSSocket} from 'node:tls'
import {compact} from '../domain/compact.js'
import {contains, isLoopback, isPrivate, parseCidr, parseIp} from '../domain/text/ip-address.js'
import {withTimeLimit} from '../domain/time/time-limit.js'
import {lookupOptions, resolveHost} from './lookup.js'
import {describe, describeReason} from './request-error.js'
import type {ProxySettings} from './settings.js'
import {
  hostAndPort,
  connectTls,
  DialError,
  isAddress,
  SLOW_FACTOR,
  untilReady,
  type ConnectOptions,
  type EndpointTrust,
} from './tls.js'

const MAX_HEADER_LENGTH = 16 * 1024

/**
 * Decides how to reach an endpoint while `HTTPS_PROXY` is set. Private addresses are tried directly first, because
 * most people set that variable for the internet, and do not list their own network in `NO_PROXY`.
 */
export async function routeTo(
  endpoint: string,
  {noProxy}: ProxySettings,
  options: ConnectOptions,
): Promise<'direct' | 'direct-first' | 'proxy'> {
  const {host, port} = hostAndPort(endpoint)
  const exceptions = ['localhost', ...noProxy.toLowerCase().split(/[\s,]+/)]
  if (exceptions.some((entry) => matches(entry, host, port))) return 'direct'

  // A name that does not resolve here may be known to the proxy.
  const found = isAddress(host) ? [host] : await resolveHost(host, options.signal)
  const addresses = compact(found.map((address) => parseIp(address)))
  if (addresses.some(isLoopback)) return 'direct'
  return addresses.some(isPrivate) ? 'direct-first' : 'proxy'
}

/** As in curl, an entry of `NO_PROXY` is `*`, a network, or a host with its subdomains. As in Go, it may have a port. */
function matches(entry: string, host: string, port: number): boolean {
  if (entry === '*') return true

  const pattern = entry.replace(new RegExp(`:${port}$`), '').replaceAll(/^\*?\.|\.$|[[\]]/g, '')
  const ip = parseIp(host)
  if (ip === undefined) return `.${host.replace(/\.$/, '')}`.endsWith(`.${pattern}`)

  const network = parseCidr(pattern)
  return network !== undefined && contains(network, ip)
}

/**
 * Connects through a CONNECT tunnel (RFC 9110, 9.3.6). TLS runs from end to end, so the proxy sees no request, and the
 * server is verified as usual.
 * @throws DialError, which names the proxy without its login
 */
export async function connectThroughProxy(
  endpoint: string,
  trust: EndpointTrust,
  {url}: ProxySettings,
  options: ConnectOptions,
): Promise<TLSSocket> {
  const proxy = parseProxy(url)
  const name = `the proxy ${proxy.origin} (HTTPS_PROXY)`
  const tunnel = await connectToProxy(proxy, options).catch(({problem}: DialError) => {
    throw proxyFailure(
      problem.kind === 'not-connected' ? `${name} ${describeReason(problem)}` : `${name}: ${describe(problem)}`,
    )
  })
  // From here on, a broken connection shows as `close`.
  tunnel.on('error', () => {})
  try {
    const ask = (stop: AbortSignal) => requestTunnel(tunnel, endpoint, proxy, stop)
    const status = await withTimeLimit(options.timeoutMs * SLOW_FACTOR, ask, options.signal)
    if (status === undefined) throw proxyFailure(`${name} did not open a tunnel`)
    if (status === 407) throw proxyFailure(`${name} needs a valid user name and password (407)`)
    if (status < 200 || status > 299) throw proxyFailure(`${name} answered ${status}`, `HTTP_${status}`)
    return await connectTls(endpoint, trust, options, tunnel).catch((error: DialError) => {
      const {problem} = error
      throw problem.kind === 'not-connected' ? proxyFailure(`behind ${name}, it ${describeReason(problem)}`) : error
    })
  } catch (error) {
    tunnel.destroy()
    throw error
  }
}

function parseProxy(text: string): URL {
  const address = text.includes('://') ? text : `http://${text}`
  const url = URL.canParse(address) ? new URL(address) : undefined
  // An unencoded slash turns the start of a password into the port, so an invalid value is never shown.
  const isValid = url !== undefined && /^https?:$/.test(url.protocol) && url.pathname + url.search + url.hash === '/'
  if (isValid) return url

  throw proxyFailure('HTTPS_PROXY must have the form http://HOST:PORT or http://USER:PASSWORD@HOST:PORT')
}

async function connectToProxy(proxy: URL, options: ConnectOptions): Promise<net.Socket> {
  if (proxy.protocol === 'https:') return connectTls(proxy.origin, {kind: 'system'}, options)

  const {host} = hostAndPort(proxy.origin)
  const socket = net.connect({host, port: Number(proxy.port || 80), ...lookupOptions(host)})
  await untilReady(socket, 'connect', options, isAddress(host))
  return socket
}

/** Returns the proxy's HTTP status; undefined if it sends none. Nothing follows its headers, because a TLS client speaks first. */
function requestTunnel(
  socket: net.Socket,
  endpoint: string,
  proxy: URL,
  stop: AbortSignal,
): Promise<number | undefined> {
  const target = `${new URL(endpoint).hostname}:${hostAndPort(endpoint).port}`
  const lines = [`CONNECT ${target} HTTP/1.1`, `Host: ${target}`]
  const login = unescape(`${proxy.username}:${proxy.password}`)
  if (login !== ':') lines.push(`Proxy-Authorization: Basic ${Buffer.from(login).toString('base64')}`)

  return new Promise((done) => {
    let head = ''
    const onData = (chunk: Buffer): void => {
      head += chunk.toString('latin1')
      if (!/\r?\n\r?\n/.test(head) && head.length < MAX_HEADER_LENGTH) return

      socket.off('data', onData)
      const status = /^HTTP\/1\.[01] (\d{3})/.exec(head)?.[1]
      done(status === undefined ? undefined : Number(status))
    }

    stop.addEventListener('abort', () => done(undefined))
    socket.once('close', () => done(undefined))
    socket.on('data', onData)
    socket.write(`${lines.join('\r\n')}\r\n\r\n`)
  })
}

function proxyFailure(proxyError: string, code?: string): DialError {
  return new DialError({kind: 'not-connected', reason: 'proxy', proxyError, ...(code !== undefined && {code})})
}
