import {createHmac, randomBytes} from 'node:crypto'
import type {Context} from 'hono'
import {deleteCookie, getCookie, setCookie} from 'hono/cookie'
import {isSame, type Credentials, type Token} from './scopes.js'

const COOKIE = 'homelab'
const LIFETIME_SECONDS = 30 * 86_400
/** Matches the session prefix `/s/ID` at the start of a URL path. The browser-side scripts use the same pattern. */
const SESSION_PATH = /^\/s\/[\w-]{22}(?=\/|$)/
/**
 * Matches the start of an HTML attribute that links to this server. It cannot match page text, because JSX escapes the
 * quotes there.
 */
const LINK = / (?:action|data-chart|href|src)="(?=\/)/g

/**
 * Manages browser sessions. They live in signed cookies, so logging in works even when the disk is full.
 * Browsers send cookies to every port of a host (RFC 6265, section 8.5). To hide the cookie from other applications on
 * the host, it is limited to a secret URL path, `/s/ID`.
 */
export class Sessions {
  constructor(
    private readonly credentials: Credentials,
    private readonly now: () => number,
  ) {}

  /** Sets the cookie of a new session, and returns the session's URL prefix. A session's lifetime is never extended. */
  start(c: Context, token: Token): string {
    const path = `/s/${randomBytes(16).toString('base64url')}`
    const cookie = this.signed(path, Math.floor(this.now() / 1000) + LIFETIME_SECONDS, token)
    const secure = c.req.url.startsWith('https:') || c.req.header('X-Forwarded-Proto') === 'https'
    setCookie(c, COOKIE, cookie, {httpOnly: true, maxAge: LIFETIME_SECONDS, path, sameSite: 'Strict', secure})
    return path
  }

  /** Returns the token behind a request's browser session; undefined if the session or the token is no longer valid. */
  tokenOf(c: Context): Token | undefined {
    const [path, cookie = ''] = [sessionPathOf(c), getCookie(c, COOKIE)]
    const expiry = Number(/^\d{1,12}/.exec(cookie)?.[0] ?? 0)
    if (path === '' || expiry * 1000 <= this.now() || this.credentials.endedSessions().includes(path)) return undefined
    return this.credentials.tokens().find((token) => isSame(cookie, this.signed(path, expiry, token)))
  }

  /** Ends the browser session of a request. Any copies of its cookie become invalid too. */
  end(c: Context): void {
    if (this.tokenOf(c) === undefined) return

    const path = sessionPathOf(c)
    this.credentials.endSession(path, this.now() + LIFETIME_SECONDS * 1000)
    deleteCookie(c, COOKIE, {path})
  }

  private signed(path: string, expiry: number, {hash}: Token): string {
    const signature = createHmac('sha256', this.credentials.signingKey()).update(`session ${path} ${expiry} ${hash}`)
    return `${expiry}-${signature.digest('base64url')}`
  }
}

/** Strips the session prefix `/s/ID` from a URL path. */
export function withoutSession(path: string): string {
  return path.replace(SESSION_PATH, '') || '/'
}

/**
 * Adds the session's URL prefix to all links and redirects in a response, so that pages and routes need not know about
 * it.
 */
export async function keepInSession(c: Context): Promise<void> {
  const path = sessionPathOf(c)
  const location = c.res.headers.get('Location')
  if (location?.startsWith('/') === true) c.header('Location', path + location)
  if (c.res.headers.get('Content-Type')?.startsWith('text/html') !== true) return

  const page = await c.res.text()
  c.res = new Response(page.replaceAll(LINK, `$&${path}`), {headers: c.res.headers, status: c.res.status})
}

function sessionPathOf(c: Context): string {
  return SESSION_PATH.exec(new URL(c.req.url).pathname)?.[0] ?? ''
}
