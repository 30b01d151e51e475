import fs from 'node:fs'
import type {ConnectionOptions} from 'node:tls'
import {ResultAsync} from 'neverthrow'
import {trustedAuthorities} from '../../../../config/network/authorities.js'
import {readResponse, request} from '../../../../config/network/http-request.js'
import {compact} from '../../../../domain/compact.js'
import {failure, type Failure} from '../../../../domain/failure.js'
import {withTimeLimit} from '../../../../domain/time/time-limit.js'
import type {ResticLogin} from '../login.js'

const TIMEOUT_MS = 30_000
const MAX_BODY_BYTES = 2 ** 16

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
export function send(probe: Request, login: ResticLogin): ResultAsync<ProbeReply, Failure> {
  const reply = withTimeLimit(TIMEOUT_MS, (signal) => exchange(probe, login, signal))
  return ResultAsync.fromPromise(reply, (error) =>
    failure('unreachable', `cannot reach ${probe.url.host}: ${(error as Error).message}`),
  )
}

async function exchange(
  {body, headers, method, url}: Request,
  login: ResticLogin,
  signal: AbortSignal,
): Promise<ProbeReply> {
  const tls = url.protocol === 'https:' ? certificatesOf(login) : undefined
  const response = await request(url, {body, headers, method, signal, tls})
  const {bytes} = await readResponse(response, MAX_BODY_BYTES)
  return {status: response.statusCode ?? 0, body: bytes.toString()}
}

function certificatesOf({
  RESTIC_CACERT: own,
  RESTIC_TLS_CLIENT_CERT: client,
  SSL_CERT_FILE: bundle,
}: ResticLogin): ConnectionOptions {
  const files = own?.split(',') ?? compact([bundle]).filter((file) => fs.existsSync(file))
  const identity = client === undefined ? undefined : fs.readFileSync(client)
  return {
    ca: [...files.map((file) => fs.readFileSync(file)), ...(own === undefined ? [trustedAuthorities()] : [])],
    ...(identity !== undefined && {cert: identity, key: identity}),
  }
}
