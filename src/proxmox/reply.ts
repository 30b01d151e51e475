import {secondsUntil} from '../domain/time/retry-after.js'
import {isRecord, jsonOf} from '../domain/unknown-value.js'
import type {HttpReply} from './http.js'
import type {RequestProblem} from './request-error.js'

/** A reply of Proxmox VE. */
export interface Reply {
  /** The unvalidated `data` of the response. Numbers may be strings, and booleans may be 1, 0 or missing. */
  readonly data: unknown
  /** Total number of entries, for paged lists and task logs. */
  readonly total?: number
  /** The pending changes of a node's network, as a diff. */
  readonly changes?: string
  readonly message?: string
}

/** Parses an HTTP response into a Proxmox VE reply, or into the problem that it reports. */
export function readReply(http: HttpReply): {reply: Reply} | {problem: RequestProblem} {
  const {status, reason, body} = http
  const json = parseObject(body)
  if (isFromProxy(status, json)) {
    const retryAfterSeconds = secondsUntil(http.retryAfter, http.date)
    return {
      problem: {
        kind: 'proxy',
        status,
        reason: reason.trim(),
        ...(retryAfterSeconds !== undefined && {retryAfterSeconds}),
      },
    }
  }

  if (status >= 400) {
    const errors = textMap(json?.errors)
    const message = typeof json?.message === 'string' ? json.message.trim() : ''
    // Before Proxmox VE 8.3, errors are only in the reason phrase. Responses with the status 401, 595 or 596 have no body in any
    // release.
    return {
      problem: {
        kind: 'status',
        status,
        reason,
        text: message === '' ? reason.trim() : message,
        ...(errors && {errors}),
      },
    }
  }

  if (status !== 200) {
    const detail = status >= 300 ? `redirected (${status} ${reason})` : `unexpected status ${status} ${reason}`
    return {problem: {kind: 'protocol', status, detail: detail.trim()}}
  }

  if (!json) {
    return {
      problem: {
        kind: 'protocol',
        status,
        detail: body === '' ? 'empty response' : 'the response is not a JSON object',
      },
    }
  }

  const total = typeof json.total === 'string' ? Number(json.total) : json.total
  return {
    reply: {
      data: json.data ?? null,
      ...(typeof total === 'number' && Number.isFinite(total) && {total}),
      ...(typeof json.changes === 'string' && {changes: json.changes}),
      ...(typeof json.message === 'string' && {message: json.message.trim()}),
    },
  }
}

/**
 * True if the response comes from a reverse proxy or a tunnel. Cloudflare uses 520 to 530. Proxies may answer in JSON
 * too, but only an error of Proxmox VE has the field `data`.
 */
function isFromProxy(status: number, json: Record<string, unknown> | undefined): boolean {
  if (status === 502 || (status >= 520 && status <= 530)) return true
  return [413, 429, 503, 504].includes(status) && json?.data === undefined
}

function parseObject(text: string): Record<string, unknown> | undefined {
  const value = jsonOf(text)
  return isRecord(value) ? value : undefined
}

/** Returns the errors by parameter, without trailing newlines. */
function textMap(value: unknown): Record<string, string> | undefined {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return undefined
  return errorsByParameter(value as Record<string, unknown>)
}

/**
 * Maps errors to plain parameter names. Proxmox VE 9.2 prefixes a type-specific parameter with its type:
 * `oneOf[node-affinity].nodes`.
 */
export function errorsByParameter(errors: Readonly<Record<string, unknown>>): Record<string, string> {
  return Object.fromEntries(
    Object.entries(errors).map(([name, text]) => [name.replace(/^oneOf\[[^\]]*\]\./, ''), String(text).trim()]),
  )
}
