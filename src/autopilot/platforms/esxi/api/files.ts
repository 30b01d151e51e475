import type {IncomingMessage} from 'node:http'
import {err, ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import {fail, failure, type Failure} from '../../../../domain/failure.js'
import type {Chunks} from '../../../core/programs/streams.js'
import {DATACENTER, type Esxi} from './client.js'
import {formatPath, type DatastorePath} from './datastores.js'
import {brokenConnection, readBody, type HttpRequest} from './http.js'
import {faultFailure} from './soap.js'
import {orThrow, ThrownFailure} from './thrown.js'

/** The delays between retries of a file transfer that makes no progress. */
export const RETRY_PAUSES_MS = [200, 2000, 10_000, 30_000, 60_000]

/** Returns the size of a file in bytes. Fails with `not-found` or `locked`. */
export function fileSize(esxi: Esxi, file: DatastorePath): ResultAsync<number, Failure> {
  return requestFile(esxi, file, {method: 'HEAD'}).andThen((response) => {
    response.destroy()
    const length = response.headers['content-length'] ?? ''
    if (/^\d{1,15}$/.test(length)) return ok(Number(length))
    return fail('protocol-error', `${esxi.name} does not report the size of ${formatPath(file)}`)
  })
}

/** Reads a small file into memory. Fails with `not-found` or `locked`, and with `protocol-error` if it exceeds `maxBytes`. */
export function readFile(esxi: Esxi, file: DatastorePath, maxBytes: number): ResultAsync<Buffer, Failure> {
  const {session, signal} = esxi
  return safeTry(async function* () {
    for (let attempt = 0; ; attempt++) {
      const response = yield* requestFile(esxi, file, {method: 'GET'})
      const read = await readBody(session.host, response, signal, maxBytes)
      const pauseMs = RETRY_PAUSES_MS[attempt]
      if (read.isOk() || read.error.kind !== 'unreachable' || pauseMs === undefined) return read

      await session.clock.sleep(pauseMs, signal)
    }
  })
}

/**
 * Downloads exactly `sizeBytes` bytes of a file from an ESXi datastore. Resumes the download if the connection breaks.
 * Throws `ThrownFailure`.
 */
export async function* download(esxi: Esxi, file: DatastorePath, sizeBytes: number): Chunks {
  const {session, signal} = esxi
  let offset = 0
  let attempt = 0
  while (offset < sizeBytes) {
    let broken: Failure
    try {
      const response = await orThrow(openAt(esxi, file, offset, sizeBytes))
      for await (const chunk of response as AsyncIterable<Buffer>) {
        offset += chunk.length
        if (offset > sizeBytes) throw new ThrownFailure(changedSize(file))

        attempt = 0
        yield chunk
      }

      broken = brokenConnection(session.host, new Error('the file ended early'), signal)
    } catch (error) {
      broken = error instanceof ThrownFailure ? error.failure : brokenConnection(session.host, error, signal)
    }

    if (offset === sizeBytes) return

    const pauseMs = RETRY_PAUSES_MS[attempt++]
    if (broken.kind !== 'unreachable' || pauseMs === undefined) throw new ThrownFailure(broken)

    await session.clock.sleep(pauseMs, signal)
  }
}

function openAt(
  esxi: Esxi,
  file: DatastorePath,
  offset: number,
  sizeBytes: number,
): ResultAsync<IncomingMessage, Failure> {
  const headers = offset === 0 ? {} : {Range: `bytes=${offset}-`}
  return requestFile(esxi, file, {method: 'GET', headers}).andThen((response) => {
    const {'content-length': length = String(sizeBytes - offset), 'content-range': range} = response.headers
    // When resuming a download, check that the host honored the `Range` header. Otherwise, the start of the file would
    // be appended to the partial download.
    const isResumed = response.statusCode === 206 && range?.startsWith(`bytes ${offset}-`) === true
    if ((offset === 0 || isResumed) && Number(length) === sizeBytes - offset) return ok(response)

    response.destroy()
    if (offset === 0 || isResumed) return err(changedSize(file))
    return fail(
      'protocol-error',
      `the download of ${formatPath(file)} was interrupted, and ${esxi.name} cannot resume it`,
    )
  })
}

function changedSize(file: DatastorePath): Failure {
  return failure('conflict', `the size of ${formatPath(file)} changed during the backup`)
}

/** Uploads a file, and checks its size afterwards. Fails with `unreachable` if a retry may work. */
export function upload(esxi: Esxi, file: DatastorePath, body: Chunks, sizeBytes: number): ResultAsync<void, Failure> {
  const headers = {'Content-Type': 'application/octet-stream', 'Content-Length': sizeBytes}
  return safeTry(async function* () {
    const response = yield* requestFile(esxi, file, {method: 'PUT', headers, body})
    response.destroy()
    const stored = yield* fileSize(esxi, file)
    if (stored === sizeBytes) return ok()
    return fail('no-capacity', `${esxi.name} stored only ${stored} of the ${sizeBytes} bytes of ${formatPath(file)}`, {
      hint: `Check the free space on ${file.datastore}`,
    })
  })
}

function requestFile(
  esxi: Esxi,
  file: DatastorePath,
  options: Omit<HttpRequest, 'path'>,
): ResultAsync<IncomingMessage, Failure> {
  const {session, signal} = esxi
  const escaped = file.path.split('/').map((name) => encodeURIComponent(name))
  const path = `/folder/${escaped.join('/')}?dcPath=${DATACENTER.id}&dsName=${encodeURIComponent(file.datastore)}`
  const action = `${options.method === 'PUT' ? 'write' : 'read'} ${formatPath(file)}`
  let isFirst = true
  return session.authenticated(signal, ({cookie}) =>
    safeTry(async function* () {
      // If the login expires during an upload, fail instead of retrying, because part of the stream has already been
      // consumed.
      if (!isFirst && options.body !== undefined) return fail('unreachable', `cannot ${action}: the login expired`)

      isFirst = false
      const response = yield* session.request({...options, path, headers: {...options.headers, Cookie: cookie}}, signal)
      const checked = checkStatus(response.statusCode ?? 0, action, options.method)
      if (checked.isErr()) response.destroy()
      return checked.map(() => response)
    }),
  )
}

function checkStatus(status: number, action: string, method: HttpRequest['method']): Result<void, Failure> {
  if (status >= 200 && status < 300) return ok()
  if (status === 401) return err(faultFailure(action, 'NotAuthenticated', 'the login expired'))
  if (status === 403) return fail('permission', `cannot ${action}: the user or the license does not allow it`)
  if (status === 404) return fail('not-found', `cannot ${action}: the file does not exist`)
  if (status === 500 && method !== 'PUT') return fail('locked', `cannot ${action}: the file is locked (HTTP 500)`)
  return fail('task-failed', `cannot ${action}: HTTP ${status}`)
}
