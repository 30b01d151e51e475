import {nodeEndpoint} from '../domain/shell/node-endpoint.js'
import {normalizeEndpoint, normalizeFingerprint} from '../domain/text/fingerprint.js'
import type {Clock} from '../domain/time/clock.js'
import type {LearnedEndpoints, EndpointCache, LearnedNode} from './endpoint-memory.js'
import type {ConnectionSettings} from './settings.js'
import {hostAndPort, type EndpointTrust} from './tls.js'

/** How long a failed endpoint stays at the end of the list, in ms. After that, the configured order applies again. */
const TRY_AGAIN_MS = 5 * 60_000

/** An endpoint of the cluster, for messages. */
export interface EndpointInfo {
  readonly url: string
  /** True if the cluster reported the address; false if it is in the configuration. */
  readonly learned: boolean
  /** Name of the node at this address, if known. */
  readonly node?: string
  /** Fingerprint of the endpoint's certificate, if known. */
  readonly fingerprint?: string
}

/**
 * The endpoints of one cluster, in the order to try them, and how to verify the certificate of each. Nodes of a cluster trust
 * each other completely, so a node whose certificate was verified may report the addresses and fingerprints of the others.
 */
export class EndpointList {
  readonly #settings: ConnectionSettings
  private readonly memory: EndpointCache | undefined
  private readonly configured: readonly {url: string; pin?: string}[]
  private nodes: Record<string, LearnedNode> = {}
  private pins: Record<string, string> = {}
  private failed: Record<string, number> = {}
  #current: string | undefined
  private saved: string

  constructor(
    settings: ConnectionSettings,
    private readonly clock: Pick<Clock, 'now'>,
    memory?: EndpointCache,
  ) {
    this.#settings = settings
    this.memory = memory
    this.configured = settings.endpoints.map((given) => {
      const {url, fingerprint} = typeof given === 'string' ? {url: given} : given
      const pin = fingerprint === undefined ? undefined : (normalizeFingerprint(fingerprint) ?? fingerprint)
      return {url: normalizeEndpoint(url) ?? url, ...(pin !== undefined && {pin})}
    })
    const known = memory?.load()
    if (known && known.anchor === this.anchor) {
      this.nodes = {...known.nodes}
      this.pins = {...known.pins}
      this.failed = {...known.failed}
    }

    this.saved = JSON.stringify(this.knowledge())
  }

  /** The endpoint that answered last. */
  get current(): EndpointInfo | undefined {
    return this.#current === undefined ? undefined : this.info(this.#current)
  }

  /** All endpoints, in the order they would be tried now. */
  list(): readonly EndpointInfo[] {
    return this.order().map((url) => this.info(url))
  }

  /**
   * Returns the addresses in connection order: the last working endpoint, the configured ones, then the learned ones.
   * Endpoints that failed in the last few minutes go to the end.
   */
  order(): readonly string[] {
    const urls = [...this.configured.map((endpoint) => endpoint.url), ...this.learned()]
    const rank = (url: string): number => {
      if (url === this.#current) return 0
      return this.failedLately(url) ? 2 : 1
    }

    return [...new Set(urls)].sort((a, b) => rank(a) - rank(b))
  }

  /** How to verify the certificate at this address before anything is sent. */
  requiredTrust(url: string): EndpointTrust {
    const index = this.configured.findIndex((endpoint) => endpoint.url === url)
    const own = this.configured[index]?.pin
    if (own !== undefined) return {kind: 'pin', fingerprint: own}

    const {trust} = this.#settings
    if (trust.kind !== 'pin') {
      // A certificate need not list a learned address, so prefer the fingerprint that the cluster reported.
      const pin = index === -1 ? this.nodePin(url) : undefined
      return pin === undefined ? trust : {kind: 'pin', fingerprint: pin}
    }

    const {fingerprint, others = []} = trust
    if (index === 0 && others.length === 0) return {kind: 'pin', fingerprint: this.anchor ?? fingerprint}

    const pin = this.nodePin(url) ?? this.pins[url]
    if (pin !== undefined) return {kind: 'pin', fingerprint: pin}

    const cluster = Object.values(this.nodes).map((node) => node.fingerprint)
    return {
      kind: 'any-of',
      fingerprints: [fingerprint, ...others, ...cluster].map((text) => normalizeFingerprint(text ?? '') ?? ''),
    }
  }

  /** True if a configured endpoint may be refused because the fingerprints of the other nodes are still unknown. */
  get lacksPins(): boolean {
    const {trust} = this.#settings
    return (
      trust.kind === 'pin' &&
      (trust.others ?? []).length === 0 &&
      this.configured.some(({pin, url}, index) => index > 0 && pin === undefined && this.pins[url] === undefined) &&
      Object.values(this.nodes).every(({fingerprint}) => fingerprint === undefined)
    )
  }

  /** Records that an endpoint accepted the connection, and that the endpoints tried before it failed. */
  answered(url: string, failedBefore: readonly string[], fingerprint: string | undefined): void {
    this.#current = url
    delete this.failed[url]
    for (const failed of failedBefore) this.failed[failed] = this.clock.now()
    // From now on, only this fingerprint is accepted for the endpoint, and no longer those of other nodes.
    if (fingerprint !== undefined && this.requiredTrust(url).kind === 'any-of') this.pins[url] = fingerprint

    this.save()
  }

  /** Records that the endpoint no longer accepts connections, so that the next request tries another one first. */
  lost(url: string): void {
    if (this.#current === url) this.#current = undefined
  }

  /** Learns the addresses from a response to `GET /cluster/status`. The response lists all members, so other nodes are forgotten. */
  harvestStatus(data: unknown, via: string): void {
    const through = hostAndPort(via)
    this.keepOnly(rows(data).flatMap(({name, type}) => (type === 'node' && typeof name === 'string' ? [name] : [])))
    for (const row of rows(data)) {
      if (row.type !== 'node' || typeof row.name !== 'string' || typeof row.ip !== 'string') continue
      // Behind a tunnel, the node addresses that the cluster reports are unreachable.
      if (isLoopback(through.host) && !isLoopback(row.ip)) continue

      const endpoint = nodeEndpoint(row.ip, via)
      if (endpoint !== undefined) this.nodes[row.name] = {...this.nodes[row.name], endpoint}
    }

    this.save()
  }

  /** Learns the fingerprints from a response to `GET /nodes`. The response lists all members, so other nodes are forgotten. */
  harvestNodes(data: unknown): void {
    this.keepOnly(rows(data).flatMap(({node}) => (typeof node === 'string' ? [node] : [])))
    for (const row of rows(data)) {
      if (typeof row.node !== 'string' || typeof row.ssl_fingerprint !== 'string') continue

      const fingerprint = normalizeFingerprint(row.ssl_fingerprint)
      if (fingerprint === undefined) continue

      const before = this.nodes[row.node]?.fingerprint
      if (before !== undefined && before !== fingerprint) {
        // The cluster reports a new certificate for this node, so the old fingerprint is no longer valid.
        for (const [url, pin] of Object.entries(this.pins)) if (pin === before) delete this.pins[url]
      }

      this.nodes[row.node] = {...this.nodes[row.node], fingerprint}
    }

    this.save()
  }

  /** Forgets nodes that have left the cluster, so that no credentials are sent to them. */
  private keepOnly(members: readonly string[]): void {
    if (members.length === 0) return

    for (const [name, {endpoint, fingerprint}] of Object.entries(this.nodes)) {
      if (members.includes(name)) continue

      delete this.nodes[name]
      if (endpoint !== undefined) delete this.failed[endpoint]

      for (const [url, pin] of Object.entries(this.pins)) if (pin === fingerprint) delete this.pins[url]
    }
  }

  private failedLately(url: string): boolean {
    const age = this.clock.now() - (this.failed[url] ?? Number.NEGATIVE_INFINITY)
    return age >= 0 && age < TRY_AGAIN_MS
  }

  private get anchor(): string | undefined {
    const {trust} = this.#settings
    return trust.kind === 'pin' ? (normalizeFingerprint(trust.fingerprint) ?? trust.fingerprint) : undefined
  }

  /** Addresses reported by the cluster, if their certificate can be checked. */
  private learned(): string[] {
    const nodes = Object.values(this.nodes)
    const configured = new Set(this.configured.map((endpoint) => endpoint.url))
    const pins = this.configured
      .map((endpoint) => this.requiredTrust(endpoint.url))
      .map((trust) => (trust.kind === 'pin' ? trust.fingerprint : ''))
    return nodes.flatMap(({endpoint, fingerprint}) => {
      if (endpoint === undefined || fingerprint === undefined || configured.has(endpoint)) return []

      // Skip a node that is already configured under another name. The fingerprint identifies it, unless nodes share a
      // certificate.
      const shared = nodes.filter((node) => node.fingerprint === fingerprint).length > 1
      return pins.includes(fingerprint) && !shared ? [] : [endpoint]
    })
  }

  private nodePin(url: string): string | undefined {
    return Object.values(this.nodes).find((node) => node.endpoint === url && node.fingerprint !== undefined)
      ?.fingerprint
  }

  private info(url: string): EndpointInfo {
    const trust = this.requiredTrust(url)
    const fingerprint = trust.kind === 'pin' ? trust.fingerprint : undefined
    const node =
      Object.entries(this.nodes).find(([, known]) => known.endpoint === url)?.[0] ??
      (fingerprint === undefined
        ? undefined
        : Object.entries(this.nodes).find(([, known]) => known.fingerprint === fingerprint)?.[0])
    return {
      url,
      learned: !this.configured.some((endpoint) => endpoint.url === url),
      ...(node !== undefined && {node}),
      ...(fingerprint !== undefined && {fingerprint}),
    }
  }

  /** The addresses and fingerprints that were learned from the cluster. */
  knowledge(): LearnedEndpoints {
    const anchor = this.anchor
    return {...(anchor !== undefined && {anchor}), nodes: this.nodes, pins: this.pins, failed: this.failed}
  }

  private save(): void {
    if (!this.memory) return

    const text = JSON.stringify(this.knowledge())
    if (text === this.saved) return

    this.saved = text
    this.memory.save(this.knowledge())
  }
}

function rows(data: unknown): readonly Record<string, unknown>[] {
  return Array.isArray(data) ? data.filter((row) => typeof row === 'object' && row !== null) : []
}

function isLoopback(host: string): boolean {
  return host === 'localhost' || host === '::1' || /^127\./.test(host)
}
