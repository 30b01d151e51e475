import fs from 'node:fs'
import type {IncomingMessage} from 'node:http'
import {ResultAsync} from 'neverthrow'
import {compact} from '../../../../domain/compact.js'
import {failure, type Failure} from '../../../../domain/failure.js'
import {withTimeLimit} from '../../../../domain/time/time-limit.js'
import type {ResticLogin} from '../login.js'

const TIMEOUT_MS = 30_000
const MAX_BODY_LENGTH = 2 ** 16
const SYSTEM_AUTHORITIES = ['/etc/ssl/certs/ca-certificates.crt', '/etc/pki/tls/certs/ca-bundle.crt']

export interface ProbeReply {
  readonly status: number
  /** The beginning of the HTTP response body. */
  readonly body: string
}

export interface Request {
  readonly method: 'DELETE' | 'GET' | 'POST' | 'PUT'
  readonly url: URL
  readonly headers: Readonly<Record<string, string>>
  readonly body: string
}

/**
 * Sends one HTTP request to a repository's server, with the same TLS settings as restic. Does not follow redirects.
 * Fails with `unreachable`.
 */
export function send(request: Request, login: ResticLogin): ResultAsync<ProbeReply, Failure> {
  const reply = withTimeLimit(TIMEOUT_MS, (signal) => exchange(request, login, signal))
  return ResultAsync.fromPromise(reply, (error) =>
    failure('unreachable', `cannot reach ${request.url.host}: ${(error as Error).message}`),
  )
}

async function exchange(
  {body, headers, method, url}: Request,
  login: ResticLogin,
  signal: AbortSignal,
): Promise<ProbeReply> {
  const isSecure = url.protocol === 'https:'
  // eslint-disable-next-line boundaries/dependencies -- restic has no command for a single request
  const client = isSecure ? await import('node:https') : await import('node:http')
  const options = {
    method,
    headers: {...headers, 'content-length': Buffer.byteLength(body)},
    agent: false,
    signal,
    ...(isSecure && certificatesOf(login)),
  }
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    client.request(url, options, resolve).on('error', reject).end(body)
  })
  let text = ''
  for await (const part of response.setEncoding('utf8')) {
    text += part
    if (text.length > MAX_BODY_LENGTH) break
  }

  return {status: response.statusCode ?? 0, body: text}
}

function certificatesOf({
  RESTIC_CACERT: own,
  RESTIC_TLS_CLIENT_CERT: client,
  SSL_CERT_FILE: bundle,
}: ResticLogin): object {
  const files = own?.split(',') ?? compact([bundle, ...SYSTEM_AUTHORITIES]).filter((file) => fs.existsSync(file))
  const identity = client === undefined ? undefined : fs.readFileSync(client)
  return {
    ...(files.length > 0 && {ca: files.map((file) => fs.readFileSync(file))}),
    ...(identity !== undefined && {cert: identity, key: identity}),
  }
}
