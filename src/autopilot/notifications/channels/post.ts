import type {IncomingMessage} from 'node:http'
import {err, ok, type Result} from 'neverthrow'
import {basicLogin, readResponse, request} from '../../../config/network/http-request.js'
import type {FailureDetails} from '../../../domain/failure-details.js'
import {failure, type Failure} from '../../../domain/failure.js'
import {redact} from '../../../domain/text/redact.js'
import {secondsUntil} from '../../../domain/time/retry-after.js'
import {withTimeLimit} from '../../../domain/time/time-limit.js'
import {jsonOf} from '../../../domain/unknown-value.js'
import {connectVerified, UntrustedCertificate, type ChannelTrust} from './trust.js'

/** Time limit for sending one notification. */
export const SEND_TIMEOUT_MS = 20_000

const MAX_REASON = 200
/** HTTP status codes that mean the server rejected the notification's text, for example as too long. */
const REFUSED: ReadonlySet<number> = new Set([400, 413, 422])
/** The fields in which ntfy and Pushover get their secrets. */
const SECRET_FIELDS: ReadonlySet<string> = new Set(['token', 'topic', 'user'])
const BUSY: ReadonlySet<number> = new Set([429, 503])
/** HTTP status codes for a wrong token, or a deleted webhook. */
const PERMANENT: ReadonlySet<number> = new Set([401, 403, 404, 410])

/**
 * Posts JSON to a URL, which may contain credentials. Redirects are not followed, because they could leak the
 * credentials to another server. Fails with `refused`, `outcome-unknown` or `unreachable`; see `sendRequest`.
 */
export function post(
  url: string,
  body: object,
  headers: Readonly<Record<string, string>> = {},
  trust: ChannelTrust = {},
): Promise<Result<void, Failure>> {
  const inBody = Object.entries(body).filter(([field]) => SECRET_FIELDS.has(field))
  const secrets = [...inBody.map(([, value]) => String(value)), headers['Authorization']?.replace(/^\w+ /, '') ?? '']
  return sendRequest(url, {method: 'POST', text: JSON.stringify(body), headers, trust, secrets})
}

interface WebRequest {
  readonly method: 'GET' | 'POST'
  readonly text?: string
  readonly headers?: Readonly<Record<string, string>>
  readonly trust?: ChannelTrust
  /** Secrets outside the URL, which the server may quote in an error. */
  readonly secrets?: readonly string[]
}

/**
 * Sends one HTTP request without retries. Fails with `refused` if the server rejects the body, `outcome-unknown` on a
 * timeout after the request was sent, and `unreachable` for every other error.
 */
export async function sendRequest(
  url: string,
  {headers, method, secrets = [], text, trust = {}}: WebRequest,
): Promise<Result<void, Failure>> {
  if (!URL.canParse(url) || !/^https?:/.test(url)) {
    return err(deliveryFailure(false, 'the URL is not a valid HTTP or HTTPS address'))
  }

  const address = new URL(url)
  const login = basicLogin(address) ?? ''
  let isSent = false
  const send = async (signal: AbortSignal): Promise<Result<void, Failure>> => {
    const socket = await connectVerified(address, trust, signal)
    const response = await request(address, {
      method,
      headers: {...(text !== undefined && {'Content-Type': 'application/json'}), ...headers},
      body: text,
      signal,
      socket,
      onSent: () => (isSent = true),
    })
    const {statusCode: status = 0} = response
    const password = Buffer.from(login, 'base64')
      .toString()
      .replace(/^[^:]*:/, '')
    const problem = problemIn(status, await readBody(response), [...keysIn(address), password, login, ...secrets])
    socket.destroy()
    if (problem === undefined) return ok(undefined)
    return err(
      REFUSED.has(status) ? failure('refused', problem) : deliveryFailure(false, problem, retryAdvice(response)),
    )
  }

  try {
    return await withTimeLimit(SEND_TIMEOUT_MS, send)
  } catch (error) {
    return err(deliveryFailure(isTimeout(error) && isSent, reasonOf(error)))
  }
}

/** Returns what a failed response says about the next attempt. */
function retryAdvice({headers, statusCode: status = 0}: IncomingMessage): FailureDetails {
  const retryAfterSeconds = secondsUntil(headers['retry-after'], headers.date ?? new Date().toUTCString())
  return {
    status,
    ...(BUSY.has(status) && {isBusy: true}),
    ...(PERMANENT.has(status) && {isPermanent: true}),
    ...(retryAfterSeconds !== undefined && {retryAfterSeconds}),
  }
}

const MAX_RESPONSE_BYTES = 2 ** 14

/** Returns the text of a response. Empty if it is too long to be an error message, or breaks off. */
async function readBody(response: IncomingMessage): Promise<string> {
  const body = await readResponse(response, MAX_RESPONSE_BYTES).catch(() => undefined)
  return body?.isCut === false ? body.bytes.toString() : ''
}

/**
 * Describes a failed request, with the server's reason. A 2xx response has failed if its JSON body says so, as in
 * `{"ok": false, "error": "no such chat"}`.
 */
function problemIn(status: number, body: string, secrets: readonly string[]): string | undefined {
  const json = jsonOf(body)
  const fields: Record<string, unknown> = typeof json === 'object' ? {...json} : {}
  const {description, error, errorDescription, errors, message, msg, ok: isOk, success = isOk} = fields
  // The error page of a proxy explains nothing.
  const plain = json === undefined && !body.includes('<') ? body : undefined
  const stated = [description, errorDescription, error, errors, message, msg, plain].flat()
  const reason = redact(stated.find((value) => typeof value === 'string') ?? '', secrets)
  const excerpt = reason
    .replaceAll(/[\p{C}\s]+/gu, ' ')
    .trim()
    .slice(0, MAX_REASON)
  if (status < 200 || status >= 300) return [`the server returned ${status}`, excerpt].filter(Boolean).join(': ')
  return success === false ? `the server reported an error: ${excerpt || 'no reason given'}` : undefined
}

/** Returns the parts of a URL that may be secret, so that they can be redacted from a server's error message. */
function keysIn({password, pathname, search, searchParams, username}: URL): string[] {
  // The name of a webhook is its only protection, however short. A login without a password is a token.
  const parts = [...pathname.split(/[/:]/), ...search.split(/&?[^&=]*=/), password || username]
  return [...parts, ...searchParams.values()]
}

/**
 * Connects to the server of a URL and verifies its certificate, without sending a request. Fails with `unreachable`.
 */
export async function testConnection(url: string, trust: ChannelTrust): Promise<Result<void, Failure>> {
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
 * @param details what the server has said about the next attempt. Absent if it has not answered.
 */
export function deliveryFailure(mayHaveArrived: boolean, why: string, details?: FailureDetails): Failure {
  return failure(mayHaveArrived ? 'outcome-unknown' : 'unreachable', why, details && {details})
}
