import type {Context} from 'hono'
import {LOGIN_SCRIPT, LOGIN_STYLE, LoginPage, type LoginForm} from '../pages/login.js'
import {formOf} from '../request.js'
import {hashOf} from './scopes.js'
import {withoutSession} from './sessions.js'

/** A dashboard login attempt, made through the login form or a login link. */
export interface LoginAttempt {
  /** The dashboard token, or the code from a login link. */
  readonly secret: string
  readonly isLoginLink: boolean
  /** Path and query of the page to open after the login. */
  readonly next: string
  /**
   * True to log in through a page that submits the secret by POST, instead of logging in directly. This keeps link
   * previews in chat apps from using up a single-use link. Links from other websites need it too, or the browser would
   * not send the `SameSite=Strict` cookie.
   */
  readonly needsPost: boolean
}

export const contentPolicy = (style: string, script = style): string =>
  `default-src 'none'; script-src ${script}; style-src ${style}; font-src data:; img-src 'self'; connect-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'`

/** Returns the login attempt in a request; undefined if the request is not a login. */
export async function loginAttemptOf(c: Context): Promise<LoginAttempt | undefined> {
  if (c.req.method === 'POST' && c.req.path === '/login') {
    const {next = '/', token = ''} = await formOf(c)
    // The form also accepts a pasted login link.
    const code = /[?&]login=([\w-]+)/.exec(token)?.[1]
    return {secret: code ?? token.trim(), isLoginLink: code !== undefined, next: localPage(next), needsPost: false}
  }

  const {login: code, token} = c.req.query()
  const secret = code ?? token?.trim()
  if (c.req.method !== 'GET' || secret === undefined) return undefined

  const isLoginLink = code !== undefined
  return {secret, isLoginLink, next: requestedPage(c), needsPost: isLoginLink || mayBeCrossSite(c)}
}

/** Returns the page that the user originally requested, so that it can be opened after the login. */
export function requestedPage(c: Context): string {
  return c.req.method === 'GET' ? localPage(c.req.url) : '/'
}

/** Responds with the login page. */
export function showLogin(c: Context, form: LoginForm): Response | Promise<Response> {
  const policy = contentPolicy(`'sha256-${hashOf(LOGIN_STYLE)}'`, `'sha256-${hashOf(LOGIN_SCRIPT)}'`)
  c.header('Content-Security-Policy', policy)
  return c.html(<LoginPage {...form} />, form.secret === undefined ? 401 : 200)
}

/**
 * Turns an untrusted URL into a safe redirect target on this server. Keeps only the path and query, without session
 * IDs, login codes or tokens.
 */
function localPage(address: string): string {
  const base = 'http://localhost'
  const url = new URL(URL.canParse(address, base) ? address : '/', base)
  url.searchParams.delete('login')
  url.searchParams.delete('token')
  const path = withoutSession(url.pathname)
  return path === '/login' || !path.startsWith('/') ? '/' : path + url.search
}

/**
 * True if another website may have triggered the request, according to the `Sec-Fetch-Site` header. Browsers omit that
 * header over plain HTTP, except to localhost. Without it, every request for an HTML page counts as cross-site.
 */
function mayBeCrossSite(c: Context): boolean {
  const site = c.req.header('Sec-Fetch-Site')
  return site === undefined ? (c.req.header('Accept') ?? '').includes('text/html') : site === 'cross-site'
}
