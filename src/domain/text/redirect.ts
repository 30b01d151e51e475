import {compact} from '../compact.js'

/** Browsers give up after 20 redirects. Longer chains than this are loops in practice. */
export const MAX_REDIRECTS = 10

/** True for the status codes that a browser follows (RFC 9110, section 15.4). */
export function isRedirect(status: number): boolean {
  return [301, 302, 303, 307, 308].includes(status)
}

interface HttpResponseHead {
  readonly statusCode?: number | undefined
  readonly headers: {readonly location?: string | undefined; readonly 'set-cookie'?: readonly string[] | undefined}
}

interface HttpRequest {
  readonly method: string
  readonly body?: string | undefined
  /** With names in lower case. */
  readonly headers: Readonly<Record<string, string>>
}

/**
 * Tracks the redirects of one HTTP check. The scheme and the port may change, but not the host: a redirect to another
 * host, such as a single sign-on page, says nothing about the service, and would let a server choose what we connect to.
 */
export class RedirectChain {
  #url: URL
  #request: HttpRequest
  #redirects = 0
  /** Some applications set a session cookie and redirect until it comes back. */
  readonly #cookies = new Map<string, string>()

  constructor(url: string, request: HttpRequest = {method: 'GET', headers: {}}) {
    this.#url = new URL(url)
    this.#request = request
  }

  /** The URL to request next. */
  get url(): URL {
    return this.#url
  }

  /** What to send to that URL. */
  get next(): HttpRequest {
    const {headers} = this.#request
    const cookie = compact([headers['cookie'], ...this.#cookies.values()]).join('; ')
    return {...this.#request, headers: {...headers, ...(cookie !== '' && {cookie})}}
  }

  /** Returns the host name to which a response redirects, if it is not that of the request. */
  otherHost(response: HttpResponseHead): string | undefined {
    const hostname = this.#targetOf(response)?.hostname
    return hostname === this.#url.hostname ? undefined : hostname
  }

  /** Moves on to the target of a redirect. Returns `final` if the response is not a redirect on the same host. */
  follow(response: HttpResponseHead): 'final' | 'followed' | 'loop' {
    const target = this.#targetOf(response)
    if (target?.hostname !== this.#url.hostname) return 'final'
    if (++this.#redirects > MAX_REDIRECTS) return 'loop'

    if (target.origin === this.#url.origin) {
      target.username = this.#url.username
      target.password = this.#url.password
    }

    for (const cookie of response.headers['set-cookie'] ?? []) {
      const [pair = ''] = cookie.split(';')
      this.#cookies.set(pair.replace(/=.*/, ''), pair)
    }

    this.#request = this.#redirected(response.statusCode, target)
    this.#url = target
    return 'followed'
  }

  /** Changes the method as browsers do. Another port may belong to another program, which gets nothing of the request. */
  #redirected(status: number | undefined, target: URL): HttpRequest {
    const {body, headers, method} = this.#request
    const isUpgrade = this.#url.protocol === 'http:' && target.protocol === 'https:'
    const isTrusted = target.origin === this.#url.origin || isUpgrade
    if (!isTrusted) return {method: method === 'HEAD' ? method : 'GET', headers: {}}

    const becomesGet = status === 303 ? method !== 'HEAD' : method === 'POST' && (status === 301 || status === 302)
    return becomesGet ? {method: 'GET', headers} : {body, headers, method}
  }

  #targetOf({headers: {location}, statusCode = 0}: HttpResponseHead): URL | undefined {
    if (!isRedirect(statusCode) || location === undefined || !URL.canParse(location, this.#url.href)) return undefined

    const target = new URL(location, this.#url)
    return /^https?:$/.test(target.protocol) ? target : undefined
  }
}
