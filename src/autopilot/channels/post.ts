import type {IncomingMessage} from 'node:http'
import {err, ok, type Result} from 'neverthrow'
import {failure, type Failure} from '../../domain/failure.js'
import {redact} from '../../domain/text/redact.js'
import {withTimeLimit} from '../../domain/time/time-limit.js'
import {connected, Distrust, type Trust} from './trust.js'

/** Time limit for sending a message. */
export const SEND_TIMEOUT_MS = 20_000

const MAX_REASON = 200
const LEAST_KEY = 12
/** Status codes for texts that are too long, or have characters that a server does not accept. */
const REFUSED: ReadonlySet<number> = new Set([400, 413, 422])
const BUSY: ReadonlySet<number> = new Set([429, 503])

/** Sends JSON to a URL, which may contain a login or a key. Redirects are not followed, because they could lead to another server. */
export function post(
  url: string,
  body: object,
  headers: Readonly<Record<string, string>> = {},
  trust: Trust = {},
): Promise<Result<void, Failure>> {
  return ask(url, {method: 'POST', text: JSON.stringify(body), headers, trust})
}

interface WebRequest {
  readonly method: 'GET' | 'POST'
  readonly text?: string
  readonly headers?: Readonly<Record<string, string>>
  readonly trust?: Trust
}

/** Sends a request to a URL once. */
export async function ask(
  url: string,
  {headers, method, text = '', trust = {}}: WebRequest,
): Promise<Result<void, Failure>> {
  if (!URL.canParse(url) || !/^https?:/.test(url)) return err(notSent(false, 'invalid address'))
  const address = new URL(url)
  // People write a password as it is, although `%` begins an escape in an address.
  const login = [address.username, address.password]
    .map((part) => decodeURIComponent(part.replaceAll(/%(?![\da-f]{2})/gi, '%25')))
    .join(':')
  let isSent = false
  const send = async (signal: AbortSignal): Promise<Result<void, Failure>> => {
    const socket = await connected(address, trust, signal)
    // eslint-disable-next-line boundaries/dependencies -- loaded by a message alone, long after the start
    const {request} = await import('node:http')
    const answer = await new Promise<IncomingMessage>((resolve, reject) => {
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
      // Without an answer or an error, e.g. if the server wants another protocol.
      sent.on('close', () => reject(new Error('closed')))
      sent.end(text, () => (isSent = true))
    })
    const {statusCode: status = 0} = answer
    const problem =
      status >= 200 && status < 300 ? await problemIn(answer, keysIn(address)) : `the server returned ${status}`
    answer.destroy()
    if (problem === undefined) return ok(undefined)
    return err(REFUSED.has(status) ? failure('refused', problem) : notSent(false, problem, BUSY.has(status)))
  }
  try {
    return await withTimeLimit(SEND_TIMEOUT_MS, send)
  } catch (error) {
    return err(notSent(isTimeout(error) && isSent, reasonOf(error)))
  }
}

const MAX_ANSWER = 2 ** 14

/** Returns why a server has not done what it was asked for, although its status says so: `{"ok": false, "error": "no such chat"}`. */
async function problemIn(answer: IncomingMessage, keys: readonly string[]): Promise<string | undefined> {
  let text = ''
  try {
    for await (const part of answer.setEncoding('utf8')) {
      text += part
      if (text.length > MAX_ANSWER) return undefined
    }

    const {description, error, message, msg, ok: isDone, success = isDone} = JSON.parse(text) as Record<string, unknown>
    const reason = [description, error, message, msg].find((one) => typeof one === 'string')
    const said = redact(String(reason ?? 'not sent'), keys).slice(0, MAX_REASON)
    return success === false ? `the server answers: ${said}` : undefined
  } catch {
    // Most servers answer with other text.
    return undefined
  }
}

/** Returns the parts of an address that may be keys, which a server could repeat. */
function keysIn({pathname, searchParams}: URL): string[] {
  return [...pathname.split(/[/:]/), ...searchParams.values()].filter(({length}) => length >= LEAST_KEY)
}

/** Connects to the server of a URL, and verifies it, without sending anything. */
export async function reach(url: string, trust: Trust): Promise<Result<void, Failure>> {
  try {
    const socket = await withTimeLimit(SEND_TIMEOUT_MS, (signal) => connected(new URL(url), trust, signal))
    socket.destroy()
    return ok(undefined)
  } catch (error) {
    return err(notSent(false, reasonOf(error)))
  }
}

/** Returns why a connection failed. Other messages are not quoted, because they may contain the URL with its key. */
function reasonOf(error: unknown): string {
  const {code, name} = error as Error & {code?: string}
  if (error instanceof Distrust) return error.message
  return isTimeout(error)
    ? 'no answer'
    : typeof code === 'string'
      ? code
      : name === 'TypeError'
        ? 'invalid address'
        : 'no connection'
}

const isTimeout = (error: unknown): boolean => ['AbortError', 'TimeoutError'].includes((error as Error).name)

/** @param isBusy true if the server asks to try again later, as mail servers do with senders that they do not know */
export function notSent(mayHaveArrived: boolean, why: string, isBusy = false): Failure {
  return failure(mayHaveArrived ? 'outcome-unknown' : 'unreachable', why, isBusy ? {details: {isBusy}} : {})
}
