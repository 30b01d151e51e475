import {gzipSync} from 'node:zlib'
import type {PveVersion} from '../../schema/release.js'
import {Download} from '../kernel/call.js'
import {errorText, PveError, type Json} from '../kernel/pve-error.js'
import type {ProxyError, ApiResult} from '../kernel/router.js'
import {HttpError} from './body.js'

/** An HTTP response, independent of its connection. */
export interface Answer {
  readonly status: number
  readonly reason: string
  readonly contentType?: string
  readonly body: string
  /** Sent instead of `body`, and never compressed. */
  readonly binary?: Buffer
  /** True if the body is already compressed, whether or not the client accepts that. */
  readonly isGzipped?: boolean
}

/** Format of the response, from the path `/api2/FORMAT/…`. */
export type Format = 'extjs' | 'json'

const JSON_TYPE = 'application/json;charset=UTF-8'
/** Larger responses are compressed if the client accepts that. */
const COMPRESS_ABOVE = 1024

/** Cache of JSON texts for objects that are sent repeatedly. */
export type AnswerTexts = WeakMap<object, string>

/** The response to a successful call. */
export function success(result: ApiResult | Download, format: Format, texts: AnswerTexts): Answer {
  if (result instanceof Download) {
    const {contentType, content, isGzipped} = result
    const head = {status: 200, reason: 'OK', contentType, isGzipped}
    return typeof content === 'string' ? {...head, body: content} : {...head, body: '', binary: content}
  }

  const beside = {
    ...(format === 'extjs' && {success: 1}),
    ...(result.total && {total: result.total}),
    ...(result.changes && {changes: result.changes}),
  }
  const rest = JSON.stringify(beside).slice(1)
  const body = `{"data":${dataText(result.data, texts)}${rest === '}' ? '' : ','}${rest}`
  return {status: 200, reason: 'OK', contentType: JSON_TYPE, body}
}

/** Only frozen objects are cached, because others could change. */
function dataText(data: Json, texts: AnswerTexts): string {
  if (data === null || typeof data !== 'object' || !Object.isFrozen(data)) return JSON.stringify(data)

  let text = texts.get(data)
  if (text === undefined) texts.set(data, (text = JSON.stringify(data)))
  return text
}

/** The response to a failed call. The message is the reason phrase and, since 8.3, also in the body. */
export function apiFailure(
  error: unknown,
  format: Format,
  {release, isProtected}: {release: PveVersion; isProtected: boolean},
): Answer {
  const {status, message, errors} =
    error instanceof PveError ? error : new PveError(500, `simulator error: ${errorText(error)}`)
  // the server itself reports unknown methods; all other errors come from Perl's `die`, which adds a newline
  const text = status === 501 || message.endsWith('\n') ? message : `${message}\n`
  const said = {...(release !== '7.4' && {message: text}), ...(errors && {errors})}
  if (format === 'extjs') {
    const envelope = {
      data: null,
      success: 0,
      message: text,
      ...(errors && {errors}),
      status: isProtected ? String(status) : status,
    }
    return {status: 200, reason: 'OK', contentType: JSON_TYPE, body: JSON.stringify(envelope)}
  }

  return {status, reason: firstLine(message), contentType: JSON_TYPE, body: JSON.stringify({data: null, ...said})}
}

/** A refusal by the server or proxy: without JSON, and mostly without a body. */
export function refusal(error: HttpError | ProxyError): Answer {
  return {status: error.status, reason: error.reason, body: error instanceof HttpError ? error.text : ''}
}

const firstLine = (text: string): string => text.split(/[\r\n]/, 1)[0]!

/** Encodes a reason phrase for the status line: UTF-8, without control characters. */
export function statusText(reason: string): string {
  return Buffer.from(reason.replaceAll(/[\0-\u001F\u007F]/g, ' '), 'utf8').toString('latin1')
}

/** Encodes the body, compressed if the client accepts that and it saves space. */
export function encode(
  {binary, body, isGzipped = false}: Answer,
  acceptEncoding: string | undefined,
): {bytes: Buffer; encoding?: string} {
  if (binary !== undefined) return {bytes: binary}

  const bytes = Buffer.from(body)
  if (!isGzipped && (bytes.length <= COMPRESS_ABOVE || !/\bgzip\b/.test(acceptEncoding ?? ''))) return {bytes}
  return {bytes: gzipSync(bytes, {level: 1}), encoding: 'gzip'}
}
