import type {TLSSocket} from 'node:tls'
import type {NotConnected} from './request-error.js'
import type {ProxySettings} from './settings.js'
import {connectTls, DialError, type EndpointTrust} from './tls.js'

/** Opens a verified connection to one endpoint. Rejects with a DialError, also if the signal aborts it. */
export type Dial = (signal: AbortSignal) => Promise<TLSSocket>

/** A request over a separate connection. */
export interface DialRequest {
  /** `https://host:port`. */
  readonly endpoint: string
  readonly dial: Dial
  /** Encoded path with the query. */
  readonly path: string
  readonly headers: Readonly<Record<string, string>>
  /** Time limit for the response, after everything was sent. */
  readonly timeoutMs: number
  readonly signals: readonly (AbortSignal | undefined)[]
}

/** Opens the connections for requests, uploads and consoles, either directly or through the proxy. */
export class Dialer {
  readonly #proxy: ProxySettings | undefined
  /** Endpoints that were last reached through the proxy. Another direct attempt would only delay each connection. */
  readonly #proxied = new Set<string>()

  /** @param timeoutMs time limit for each TCP connection */
  constructor(
    readonly timeoutMs: number,
    proxy: ProxySettings | undefined,
  ) {
    this.#proxy = proxy
  }

  /** @throws DialError */
  async dial(endpoint: string, trust: EndpointTrust, signal?: AbortSignal): Promise<TLSSocket> {
    const options = {signal, timeoutMs: this.timeoutMs}
    if (this.#proxy === undefined) return connectTls(endpoint, trust, options)

    const {connectThroughProxy, routeTo} = await import('./proxy.js')
    const route = this.#proxied.has(endpoint) ? 'proxy' : await routeTo(endpoint, this.#proxy, options)
    if (route === 'direct') return connectTls(endpoint, trust, options)

    let direct: NotConnected | undefined
    if (route === 'direct-first') {
      try {
        return await connectTls(endpoint, trust, options)
      } catch (error) {
        if (!(error instanceof DialError) || error.problem.kind !== 'not-connected' || signal?.aborted) throw error

        direct = error.problem
      }
    }

    try {
      const socket = await connectThroughProxy(endpoint, trust, this.#proxy, options)
      this.#proxied.add(endpoint)
      return socket
    } catch (error) {
      this.#proxied.delete(endpoint)
      if (direct === undefined || !(error instanceof DialError) || error.problem.kind !== 'not-connected') throw error

      // The direct attempt says more about a server in the LAN, for example that it is only restarting.
      throw new DialError({...direct, proxyError: error.problem.proxyError})
    }
  }
}
