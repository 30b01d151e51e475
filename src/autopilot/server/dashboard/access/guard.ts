import {createHmac} from 'node:crypto'
import {isIP} from 'node:net'
import type {HttpBindings} from '@hono/node-server'
import type {Context, MiddlewareHandler} from 'hono'
import {matchedRoutes} from 'hono/route'
import {failure, type Failure} from '../../../../domain/failure.js'
import {homelab, prose} from '../../../../domain/text/advice.js'
import {isPage, refuse} from '../refuse.js'
import {formOf} from '../request.js'
import type {Access} from '../site.js'
import {redeemLoginCode} from './login-codes.js'
import {contentPolicy, loginAttemptOf, requestedPage, showLogin, type LoginAttempt} from './login.js'
import {hashOf, hasScope, isSame, ROUTE_SCOPES, type Token} from './scopes.js'
import {keepInSession, Sessions} from './sessions.js'

/** The authenticated client of a dashboard request. */
interface Visitor {
  readonly token: Token
  /** The CSRF token that forms must send; undefined if the visitor has read-only access. */
  readonly formKey: string | undefined
  /** False once the visitor's token has been revoked or their dashboard session has ended. */
  isValid(): boolean
}

const READING: ReadonlySet<string> = new Set(['GET', 'HEAD'])
const RECHECK_MS = 1000
const PROXY_HINT = 'A reverse proxy must pass on the Host header. In nginx: proxy_set_header Host $http_host;'

const HEADERS = {
  'Cache-Control': 'no-store',
  'Content-Security-Policy': contentPolicy("'self'"),
  'Cross-Origin-Opener-Policy': 'same-origin',
  'Cross-Origin-Resource-Policy': 'same-origin',
  // Do not use the referrer policy `no-referrer`, because browsers would then submit forms without the `Origin` header.
  'Referrer-Policy': 'same-origin',
  'X-Content-Type-Options': 'nosniff',
  'X-Frame-Options': 'DENY',
}

/**
 * Returns the authenticated client that sent a request. Returns undefined if the request has not passed authentication.
 */
export const visitorOf = (c: Context): Visitor | undefined => c.get('visitor') as Visitor | undefined

/** Sets the security headers, and refuses requests for unknown host names and from other websites. */
export function sameOriginOnly({hosts}: Access): MiddlewareHandler {
  const known = new Set(hosts.map((host) => host.toLowerCase()))
  // If the server listens on all addresses, any IP address is accepted as host. Host names must be known, because an attacker can
  // make a domain resolve to this server (DNS rebinding).
  const isKnown = (host: string): boolean => known.has(host) || (isWildcard(hosts[0]) && isIP(host) !== 0)

  return async (c, next) => {
    for (const [name, value] of Object.entries(HEADERS)) c.header(name, value)

    const {host, hostname} = addressOf(c)
    if (!isKnown(hostname)) return refuse(c, unknownHost(hostname))

    const origin = c.req.header('Origin')
    const isForeign = origin !== undefined && parsed(origin)?.host !== host
    const isChange = !READING.has(c.req.method)
    // Browsers set `Sec-Fetch-Site` when another website has triggered the request.
    const site = c.req.header('Sec-Fetch-Site') ?? 'same-origin'
    // The browser sees only one website, so something in between has changed the header.
    if (isForeign && site === 'same-origin') {
      return refuse(c, failure('permission', `the Host header "${host}" differs from the Origin`, {hint: PROXY_HINT}))
    }

    if (isForeign || (isChange && ((origin === undefined && bearerOf(c) === undefined) || site !== 'same-origin'))) {
      return refuse(c, failure('permission', 'requests from other websites are refused'))
    }

    return next()
  }
}

/**
 * Handles browser logins and logouts. Any other request is accepted only if its token or session has the permission
 * scope that the route requires.
 * @param showError renders the page for a browser whose login lacks that scope
 */
export function guard(
  {credentials, isReadOnly = false}: Access,
  now: () => number,
  showError: (c: Context, failed: Failure) => Promise<Response> | Response,
): MiddlewareHandler {
  const sessions = new Sessions(credentials, now)
  const tokenWith = (secret: string): Token | undefined =>
    credentials.tokens().find(({hash}) => isSame(hashOf(secret), hash))

  return async (c, next) => {
    const isChange = !READING.has(c.req.method)
    if (isChange && c.req.path === '/logout') {
      sessions.end(c)
      return c.redirect('/', 303)
    }

    const attempt = await loginAttemptOf(c)
    if (attempt?.needsPost === true) {
      const secret = attempt.isLoginLink ? `?login=${attempt.secret}` : attempt.secret
      return showLogin(c, {next: attempt.next, secret})
    }

    if (attempt !== undefined) {
      const {isLoginLink, next: page, secret} = attempt
      const login = isLoginLink ? redeemLoginCode(secret, credentials, now()) : tokenWith(secret)
      if (login !== undefined && hasScope(login, 'view')) return c.redirect(sessions.start(c, login) + page, 303)
    }

    const bearer = bearerOf(c)
    const authenticate = (): Token | undefined => (bearer === undefined ? sessions.tokenOf(c) : tokenWith(bearer))
    const token = authenticate()
    if (token === undefined) return askForToken(c, attempt)

    const refusal = scopeRefusal(c, token)
    if (refusal !== undefined) {
      if (bearer !== undefined) return refuse(c, refusal)

      c.res = await showError(c, refusal)
      return keepInSession(c)
    }

    if (isChange && isReadOnly) {
      return refuse(c, failure('permission', 'this dashboard is read-only: the daemon was started with --read-only'))
    }

    const formKey = createHmac('sha256', credentials.signingKey()).update(`form ${token.hash}`).digest('base64url')
    if (isChange && bearer === undefined && !isSame((await formOf(c))['key'] ?? '', formKey)) {
      return refuse(c, failure('permission', 'this form is out of date; go back and reload the page'))
    }

    const visitor: Visitor = {
      token,
      formKey: hasScope(token, 'act') && !isReadOnly ? formKey : undefined,
      isValid: () => authenticate() !== undefined,
    }
    c.set('visitor', visitor)
    disconnectWhenInvalid(c, visitor)
    await next()
    if (bearer === undefined) await keepInSession(c)
    return undefined
  }
}

const bearerOf = (c: Context): string | undefined => /^Bearer +(\S+)$/i.exec(c.req.header('Authorization') ?? '')?.[1]

function askForToken(c: Context, failedAttempt: LoginAttempt | undefined): Response | Promise<Response> {
  const hasBearer = bearerOf(c) !== undefined
  if (isPage(c) && !hasBearer) {
    if (failedAttempt === undefined) return showLogin(c, {next: requestedPage(c)})
    return showLogin(c, {next: failedAttempt.next, rejected: failedAttempt.isLoginLink ? 'link' : 'token'})
  }

  c.header('WWW-Authenticate', 'Bearer')
  const hint = prose`Send the header "Authorization: Bearer TOKEN". To get a token: ${homelab`autopilot token create`}`
  return refuse(c, failure('authentication', hasBearer ? 'wrong token' : 'no token', {hint}))
}

function scopeRefusal(c: Context, token: Token): Failure | undefined {
  const routes = matchedRoutes(c).filter(({method}) => method !== 'ALL')
  // Unknown URLs require only the `view` permission, so that anyone who can view the dashboard gets the normal error
  // page.
  const scopes =
    routes.length === 0 ? ['view' as const] : routes.map(({method, path}) => ROUTE_SCOPES[`${method} ${path}`])
  for (const scope of scopes) {
    if (scope === undefined) {
      return failure('permission', 'this request cannot be made with a token, regardless of its scope')
    }

    if (hasScope(token, scope)) continue
    return failure('permission', `this request needs the scope "${scope}", but the token has "${token.scope}"`, {
      hint: prose`To create a token with that scope: ${homelab`autopilot token create NAME --scope ${scope}`}`,
    })
  }

  return undefined
}

/**
 * Closes a connection once its token is revoked or its session ends, because event streams and downloads can run for
 * hours.
 */
function disconnectWhenInvalid(c: Context, visitor: Visitor): void {
  const outgoing = (c.env as Partial<HttpBindings> | undefined)?.outgoing
  if (outgoing === undefined) return

  const timer = setInterval(() => {
    if (!visitor.isValid()) outgoing.destroy()
    if (outgoing.destroyed) clearInterval(timer)
  }, RECHECK_MS).unref()
  outgoing.once('close', () => clearInterval(timer))
}

function addressOf(c: Context): {readonly host: string; readonly hostname: string} {
  const url = parsed(`http://${c.req.header('Host') ?? ''}`)
  return {host: url?.host ?? '', hostname: (url?.hostname ?? '').replace(/^\[|\]$/g, '')}
}

const parsed = (url: string): URL | undefined => (URL.canParse(url) ? new URL(url) : undefined)

function isWildcard(address: string | undefined): boolean {
  return address === '0.0.0.0' || address === '::'
}

function unknownHost(name: string): Failure {
  return failure('permission', `unknown host name "${name}"`, {
    hint: prose`If the host name belongs to this server, allow it: ${homelab`autopilot serve --host ${name}`}`,
  })
}
