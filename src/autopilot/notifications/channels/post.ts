import type {IncomingMessage} from 'node:http'
import {err, ok, type Result} from 'neverthrow'
import {failure, type Failure} from '../../../domain/failure.js'
import {redact} from '../../../domain/text/redact.js'
import {withTimeLimit} from '../../../domain/time/time-limit.js'
import {connectVerified, UntrustedCertificate, type Trust} from './trust.js'

/** Time limit for sending one notification. */
export const SEND_TIMEOUT_MS = 20_000

const MAX_REASON = 200
const MIN_KEY_LENGTH = 12
/** HTTP status codes that mean the server rejected the notification's text, for example as too long. */
const REFUSED: ReadonlySet<number> = new Set([400, 413, 422])
const BUSY: ReadonlySet<number> = new Set([429, 503])

/**
 * Posts JSON to a URL, which may contain credentials. Redirects are not followed, because they could leak the
 * credentials to another server. Fails with `refused`, `outcome-unknown` or `unreachable`; see `sendRequest`.
 */
export function post(
  url: string,
  body: object,
  headers: Readonly<Record<string, string>> = {},
  trust: Trust = {},
): Promise<Result<void, Failure>> {
  return sendRequest(url, {method: 'POST', text: JSON.stringify(body), headers, trust})
}

interface WebRequest {
  readonly method: 'GET' | 'POST'
  readonly text?: string
  readonly headers?: Readonly<Record<string, string>>
  readonly trust?: Trust
}

/**
 * Sends one HTTP request without retries. Fails with `refused` if the server rejects the body, `outcome-unknown` on a
 * timeout after the request was sent, and `unreachable` for every other error.
 */
export async function sendRequest(
  url: string,
  {headers, method, text = '', trust = {}}: WebRequest,
): Promise<Result<void, Failure>> {
  if (!URL.canParse(url) || !/^https?:/.test(url)) {
    return err(deliveryFailure(false, 'the URL is not a valid HTTP or HTTPS address'))
  }

  const address = new URL(url)
  // Users often put a password in a URL without encoding it, so treat a stray `%` as a literal character.
  const login = [address.username, address.password]
    .map((part) => decodeURIComponent(part.replaceAll(/%(?![\da-f]{2})/gi, '%25')))
    .join(':')
  let isSent = false
  const send = async (signal: AbortSignal): Promise<Result<void, Failure>> => {
    const socket = await connectVerified(address, trust, signal)
    // eslint-disable-next-line boundaries/dependencies -- imported on first use, so it does not slow down startup
    const {request} = await import('node:http')
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      const sent = request({
        path: address.pathname + address.search,
        method,
        signal,
        createConnection: () => socket,
        headers: {
          ...(text !== '' && {'Content-Type': 'application/json', 'Content-Length': Buffer.byteLength(text)}),
          ...(login !== ':' && {Authorization: `Basic ${Buffer.from(login).toString('base64')}`}),
          Host: address.host,
          ...headers,
        },
      })
      sent.on('error', reject).on('response', resolve)
      // The connection can close without a response or an error, for example if the server expects another protocol.
      sent.on('close', () => reject(new Error('closed')))
      sent.end(text, () => (isSent = true))
    })
    const {statusCode: status = 0} = response
    const problem =
      status >= 200 && status < 300 ? await errorInBody(response, keysIn(address)) : `the server returned ${status}`
    response.destroy()
    if (problem === undefined) return ok(undefined)
    return err(REFUSED.has(status) ? failure('refused', problem) : deliveryFailure(false, problem, BUSY.has(status)))
  }

  try {
    return await withTimeLimit(SEND_TIMEOUT_MS, send)
  } catch (error) {
    return err(deliveryFailure(isTimeout(error) && isSent, reasonOf(error)))
  }
}

const MAX_RESPONSE_LENGTH = 2 ** 14

/**
 * Returns the error from a 2xx response whose JSON body reports a failure, such as `{"ok": false, "error": "no such
 * chat"}`.
 */
async function errorInBody(response: IncomingMessage, keys: readonly string[]): Promise<string | undefined> {
  let text = ''
  try {
    for await (const part of response.setEncoding('utf8')) {
      text += part
      if (text.length > MAX_RESPONSE_LENGTH) return undefined
    }

    const {description, error, message, msg, ok: isOk, success = isOk} = JSON.parse(text) as Record<string, unknown>
    const reason = [description, error, message, msg].find((value) => typeof value === 'string')
    const excerpt = redact(String(reason ?? 'no reason given'), keys).slice(0, MAX_REASON)
    return success === false ? `the server reported an error: ${excerpt}` : undefined
  } catch {
    // Most notification servers respond with plain text instead of JSON. Such a response has no error field to report.
    return undefined
  }
}

/**
 * Returns the URL segments that are long enough to be API keys, so that they can be redacted from a server's error
 * message.
 */
function keysIn({pathname, searchParams}: URL): string[] {
  return [...pathname.split(/[/:]/), ...searchParams.values()].filter(({length}) => length >= MIN_KEY_LENGTH)
}

/**
 * Connects to the server of a URL and verifies its certificate, without sending a request. Fails with `unreachable`.
 */
export async function testConnection(url: string, trust: Trust): Promise<Result<void, Failure>> {
  try {
    const socket = await withTimeLimit(SEND_TIMEOUT_MS, (signal) => connectVerified(new URL(url), trust, signal))
    socket.destroy()
    return ok(undefined)
  } catch (error) {
    return err(deliveryFailure(false, reasonOf(error)))
  }
}

/**
 * Describes a connection error. The original error message is not used, because it may contain the URL with its API
 * key.
 */
function reasonOf(error: unknown): string {
  const {code, name} = error as Error & {code?: string}
  if (error instanceof UntrustedCertificate) return error.message
  if (isTimeout(error)) return 'the server did not respond in time'
  if (typeof code === 'string') return code
  if (name === 'TypeError') return 'the URL is not a valid HTTP or HTTPS address'
  return 'cannot connect to the server'
}

const isTimeout = (error: unknown): boolean => ['AbortError', 'TimeoutError'].includes((error as Error).name)

/**
 * Returns the failure for an undelivered notification.
 * @param isBusy true if the server asked for a later retry, as mail servers with greylisting do
 */
export function deliveryFailure(mayHaveArrived: boolean, why: string, isBusy = false): Failure {
  return failure(mayHaveArrived ? 'outcome-unknown' : 'unreachable', why, isBusy ? {details: {isBusy}} : {})
}
