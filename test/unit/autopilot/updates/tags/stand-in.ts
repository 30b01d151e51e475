import {hash} from 'node:crypto'
import {once} from 'node:events'
import http from 'node:http'
import type {AddressInfo} from 'node:net'

export interface Reply {
  readonly status?: number
  readonly headers?: Readonly<Record<string, string>>
  readonly body?: unknown
}

/** A registry on loopback that asks for an anonymous token, and splits its tag list into pages. */
export class StandInRegistry {
  tags: readonly string[] = []
  /** The build date of each tag's image. Tags with the same date have the same image. */
  images: Readonly<Record<string, string>> = {}
  pageSize = 1000
  sendsLinks = true
  token = 'first'
  /** Replaces the answer to a request, unless it returns undefined. */
  override: (url: URL) => Reply | undefined = () => undefined
  /** The method unless it is GET, the path and the `Authorization` header of each request. */
  readonly requests: string[] = []
  host = ''
  readonly #server = http.createServer(({headers: {authorization = ''}, method, url: path = ''}, response) => {
    this.requests.push(`${method === 'GET' ? '' : method} ${decodeURIComponent(path)} ${authorization}`.trim())
    const url = new URL(path, `http://${this.host}`)
    const {body = {}, headers, status = 200} = this.override(url) ?? this.#reply(url, authorization)
    response.writeHead(status, headers).end(typeof body === 'string' ? body : JSON.stringify(body))
  })

  async start(): Promise<this> {
    await once(this.#server.listen(0, '127.0.0.1'), 'listening')
    this.host = `127.0.0.1:${(this.#server.address() as AddressInfo).port}`
    return this
  }

  async stop(): Promise<void> {
    if (!this.#server.listening) return

    this.#server.close().closeAllConnections()
    await once(this.#server, 'close')
  }

  #reply({pathname, searchParams}: URL, authorization: string): Reply {
    if (pathname === '/token') return {body: {token: this.token}}
    if (authorization !== `Bearer ${this.token}`) {
      return {status: 401, headers: {'WWW-Authenticate': `Bearer realm="http://${this.host}/token",service="hub"`}}
    }

    const [, kind, reference] = /\/(manifests|blobs)\/(.*)/.exec(pathname) ?? []
    if (reference !== undefined) return this.#imageReply(kind === 'blobs', reference)

    const start = this.tags.indexOf(searchParams.get('last') ?? '') + 1
    const tags = this.tags.slice(start, start + this.pageSize)
    const hasLink = this.sendsLinks && start + tags.length < this.tags.length
    return {body: {tags}, headers: hasLink ? {Link: `<${pathname}?last=${tags.at(-1)}>; rel="next"`} : {}}
  }

  /** A tag names an index, which lists an attestation and a manifest, whose config has the date. */
  #imageReply(isBlob: boolean, reference: string): Reply {
    const digestOf = (date: string): string => `sha256:${hash('sha256', date)}`
    const created = this.images[reference] ?? Object.values(this.images).find((date) => digestOf(date) === reference)
    if (created === undefined) return {status: 404}

    const digest = digestOf(created)
    if (isBlob) return {body: {created}}
    if (reference === digest) return {body: {config: {digest}}}

    const manifests = [
      {digest: digestOf(''), platform: {os: 'unknown'}},
      {digest, platform: {os: 'linux'}},
    ]
    return {body: {manifests}, headers: {'Docker-Content-Digest': digestOf(`index ${created}`)}}
  }
}
