import {createHash, createHmac, timingSafeEqual} from 'node:crypto'
import {isIP} from 'node:net'
import type {Context, MiddlewareHandler} from 'hono'
import {getCookie, setCookie} from 'hono/cookie'

import {failure, type Failure} from '../../domain/failure.js'
import type {Access} from './site.js'
import {LOGIN_STYLE, LoginPage} from './pages/login.js'
import {refuse} from './refuse.js'
import {formOf} from './request.js'

const SESSION_SECONDS = 30 * 86_400
const READING: ReadonlySet<string> = new Set(['GET', 'HEAD'])

const sha256 = (text: string): Buffer => createHash('sha256').update(text).digest()

const policy = (style: string): string =>
  `default-src 'none'; script-src 'self'; style-src ${style}; font-src data:; img-src 'self'; connect-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'`

const HEADERS = {
  'Cache-Control': 'no-store',
  'Content-Security-Policy': policy("'self'"),
  'Cross-Origin-Opener-Policy': 'same-origin',
  'Cross-Origin-Resource-Policy': 'same-origin',
  // Not `no-referrer`, because browsers would then send forms without the `Origin` header.
  'Referrer-Policy': 'same-origin',
  'X-Content-Type-Options': 'nosniff',
  'X-Frame-Options': 'DENY',
}

/** Text that each form of the dashboard sends, and that no other website knows. */
export function formKeyOf({token}: Access): string {
  return createHmac('sha256', token).update('form').digest('base64url')
}

const isSame = (given: string, expected: string): boolean => timingSafeEqual(sha256(given), sha256(expected))

/** Sessions of browsers. Each has an end and its signature, so that they survive a restart and are no use as a token. */
class Sessions {
  constructor(
    private readonly token: string,
    private readonly now: () => number,
  ) {}

  create(): string {
    return this.#signed(Math.floor(this.now() / 1000) + SESSION_SECONDS)
  }

  /** Returns the seconds until a session ends; 0 if it has ended or is not valid. */
  secondsLeft(session = ''): number {
    const end = Number(/^\d{1,12}/.exec(session)?.[0])
    return isSame(session, this.#signed(end)) ? Math.max(0, end - this.now() / 1000) : 0
  }

  #signed(end: number): string {
    return `${end}-${createHmac('sha256', this.token).update(`session until ${end}`).digest('base64url')}`
  }
}

/** Accepts only requests that have the token or a session, and do not come from other websites. */
export function guard(access: Access, now: () => number): MiddlewareHandler {
  const {hosts, isReadOnly, token} = access
  const sessions = new Sessions(token, now)
  const known = new Set(hosts.map((host) => host.toLowerCase()))
  // If the server listens on all addresses, any IP address is accepted as host. Host names must be known, because an attacker can
  // make a domain resolve to this server (DNS rebinding).
  const isKnown = (host: string): boolean => known.has(host) || (isWildcard(hosts[0]) && isIP(host) !== 0)

  return async (c, next) => {
    for (const [name, value] of Object.entries(HEADERS)) c.header(name, value)
    const {host, hostname, port} = addressOf(c)
    if (!isKnown(hostname)) return refuse(c, unknownHost(hostname))
    const origin = c.req.header('Origin')
    const bearer = /^Bearer +(\S+)$/i.exec(c.req.header('Authorization') ?? '')?.[1]
    const isForeign = origin !== undefined && parsed(origin)?.host !== host
    const isChange = !READING.has(c.req.method)
    // Browsers say it themselves when another website has made them send something.
    const site = c.req.header('Sec-Fetch-Site') ?? 'same-origin'
    if (isForeign || (isChange && ((origin === undefined && bearer === undefined) || site !== 'same-origin')))
      return refuse(c, failure('permission', 'requests from other websites are refused'))

    const cookie = `homelab-${port}`
    const startSession = (): void =>
      setCookie(c, cookie, sessions.create(), {httpOnly: true, maxAge: SESSION_SECONDS, path: '/', sameSite: 'Strict'})

    const isLogin = c.req.path === '/login' && c.req.method === 'POST'
    if (isChange && isReadOnly && !isLogin)
      return refuse(c, failure('permission', 'this dashboard only shows: it was started with --read-only'))
    const typed = isLogin ? ((await formOf(c))['token'] ?? '') : undefined
    const offered = typed ?? (c.req.method === 'GET' ? c.req.query('token') : undefined)
    if (offered !== undefined && isSame(offered.trim(), token)) {
      startSession()
      return c.redirect(c.req.path === '/login' ? '/' : c.req.path, 303)
    }

    const left = bearer === undefined ? sessions.secondsLeft(getCookie(c, cookie)) : 0
    // Whoever comes back in time stays logged in.
    if (left > 0 && left < SESSION_SECONDS / 2) startSession()
    const isForm = left > 0 && isChange && !(await hasKey(c, formKeyOf(access)))
    if (isForm) return refuse(c, failure('permission', 'this form is out of date; go back and load the page again'))
    if (left > 0 || (bearer !== undefined && isSame(bearer, token))) return next()
    if (!c.req.path.startsWith('/api/') && c.req.path !== '/metrics' && bearer === undefined) {
      c.header('Content-Security-Policy', policy(`'sha256-${sha256(LOGIN_STYLE).toString('base64')}'`))
      return c.html(<LoginPage wrong={offered !== undefined} />, 401)
    }

    c.header('WWW-Authenticate', 'Bearer')
    return refuse(
      c,
      failure('authentication', bearer === undefined ? 'no token' : 'wrong token', {
        hint: 'Send the header "Authorization: Bearer TOKEN"; homelab autopilot serve prints where the token is',
      }),
    )
  }
}

async function hasKey(c: Context, expected: string): Promise<boolean> {
  const {key = ''} = await formOf(c)
  return isSame(key, expected)
}

function addressOf(c: Context): {readonly host: string; readonly hostname: string; readonly port: string} {
  const url = parsed(`http://${c.req.header('Host') ?? ''}`)
  return {host: url?.host ?? '', hostname: (url?.hostname ?? '').replace(/^\[|\]$/g, ''), port: url?.port || '80'}
}

const parsed = (url: string): URL | undefined => (URL.canParse(url) ? new URL(url) : undefined)

function isWildcard(address: string | undefined): boolean {
  return address === '0.0.0.0' || address === '::'
}

function unknownHost(name: string): Failure {
  return failure('permission', `unknown host name "${name}"`, {
    hint: `If this is a name of this server, allow it: homelab autopilot serve --host ${name}`,
  })
}
