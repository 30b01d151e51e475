/** Anonymous requests to a container registry. No text of a response ever reaches a failure. */

import type {IncomingHttpHeaders} from 'node:http'
import {err, ok, Result, ResultAsync, safeTry} from 'neverthrow'
import * as z from 'zod/mini'
import {unverifiedTls} from '../../../config/network/authorities.js'
import {readResponse, request} from '../../../config/network/http-request.js'
import {fail, failAsync, failure, type Failure} from '../../../domain/failure.js'
import type {ImageReference} from '../../../domain/image/reference.js'
import {LIMITS} from '../../../domain/limits.js'
import {isLoopbackHost} from '../../../domain/shell/simulation.js'
import type {Clock} from '../../../domain/time/clock.js'
import {secondsUntil} from '../../../domain/time/retry-after.js'

const MAX_REDIRECTS = 5
/** For each page: one for the registry, and one for another registry to which it redirects. */
const MAX_TOKENS = 2
const IDLE_MS = 30_000
/** GHCR answers single requests with 429, and asks for about a millisecond. A longer wait means a quota. */
const DEFAULT_WAIT_SECONDS = 1
const MAX_WAIT_SECONDS = 30
/** Without these, a registry may convert a manifest, which changes its digest. */
const ACCEPTED = [
  'application/vnd.oci.image.index.v1+json',
  'application/vnd.oci.image.manifest.v1+json',
  'application/vnd.docker.distribution.manifest.list.v2+json',
  'application/vnd.docker.distribution.manifest.v2+json',
  'application/json',
].join(', ')
const REDIRECTS = new Set([301, 302, 303, 307, 308])

const tokenSchema = z.object({token: z.nullish(z.string()), access_token: z.nullish(z.string())})
const parseJson = Result.fromThrowable((bytes: Buffer): unknown => JSON.parse(bytes.toString()))

type Method = 'GET' | 'HEAD'

export interface RegistryOptions {
  readonly clock: Pick<Clock, 'sleep'>
  readonly signal: AbortSignal
  /** True to contact nothing but this machine. */
  readonly isLoopbackOnly: boolean
}

export interface RegistryAnswer {
  /** The address that has answered, after any redirects. */
  readonly url: URL
  readonly status: number
  readonly headers: IncomingHttpHeaders
  /** Undefined unless the status is 200 and the body is JSON. */
  readonly json: unknown
}

/** Reads from one repository, and keeps its anonymous token between requests. */
export class RegistrySession {
  /** A token goes only to the origin that has asked for it. */
  readonly #tokens = new Map<string, string>()
  readonly #isOnLoopback: boolean
  #scheme = 'https'

  constructor(
    readonly image: ImageReference,
    private readonly options: RegistryOptions,
  ) {
    this.#isOnLoopback = isOnLoopback(image)
  }

  /** Like `get`, for a path below the repository. As in Docker, a registry on loopback may answer without TLS. */
  open(path: string, method: Method = 'GET'): ResultAsync<RegistryAnswer, Failure> {
    const {registry, repository} = this.image
    const send = (scheme: string) =>
      this.#follow(new URL(`${scheme}://${registry}/v2/${repository}/${path}`), method).andTee(() => {
        this.#scheme = scheme
      })
    const mayBePlain = this.#isOnLoopback && this.#scheme === 'https'
    return send(this.#scheme)
      .orElse((failed) => (mayBePlain && failed.kind === 'unreachable' ? send('http') : err(failed)))
      .andThen((answer) => this.#authorized(answer, method))
  }

  /** Fails with `authentication`, `not-found`, `refused`, `unreachable` or `protocol-error` unless the status is 200. */
  get(url: URL): ResultAsync<RegistryAnswer, Failure> {
    return this.#follow(url, 'GET').andThen((answer) => this.#authorized(answer, 'GET'))
  }

  /** Repeats a request with a new token if it was refused. A token can also expire in the middle of a long list. */
  #authorized(answer: RegistryAnswer, method: Method, tokensLeft = MAX_TOKENS): ResultAsync<RegistryAnswer, Failure> {
    return safeTry(
      async function* (this: RegistrySession) {
        const tokenUrl = answer.status === 401 && tokensLeft > 0 ? tokenUrlOf(answer, this.image.repository) : undefined
        if (tokenUrl === undefined) return checkStatus(answer)

        const {json} = yield* this.#follow(tokenUrl, 'GET').andThen(checkStatus)
        const granted = tokenSchema.safeParse(json).data
        const token = [granted?.token, granted?.access_token].find((text) => /^[!-~]+$/.test(text ?? ''))
        if (typeof token !== 'string') return fail('protocol-error', 'the registry sent no valid token')

        this.#tokens.set(answer.url.origin, token)
        return this.#authorized(yield* this.#follow(answer.url, method), method, tokensLeft - 1)
      }.bind(this),
    )
  }

  #follow(url: URL, method: Method, redirects = 0): ResultAsync<RegistryAnswer, Failure> {
    return this.#sendAgainIfBusy(url, method).andThen((answer) => {
      const {location} = answer.headers
      if (!REDIRECTS.has(answer.status) || location === undefined) return ok(answer)
      if (redirects === MAX_REDIRECTS || !URL.canParse(location, url.href)) {
        return fail('protocol-error', 'the registry sent an invalid redirect, or too many')
      }

      return this.#follow(new URL(location, url), method, redirects + 1)
    })
  }

  #sendAgainIfBusy(url: URL, method: Method): ResultAsync<RegistryAnswer, Failure> {
    const {clock, signal} = this.options
    return this.#send(url, method).andThen((answer) => {
      const seconds = secondsUntil(answer.headers['retry-after'], answer.headers.date) ?? DEFAULT_WAIT_SECONDS
      if (answer.status !== 429 || seconds > MAX_WAIT_SECONDS) return ok(answer)
      return ResultAsync.fromSafePromise(clock.sleep(seconds * 1000, signal)).andThen(() => this.#send(url, method))
    })
  }

  #send(url: URL, method: Method): ResultAsync<RegistryAnswer, Failure> {
    const isLocal = isLoopbackHost(url.hostname)
    if (!isAllowedAddress(url, this.#isOnLoopback)) {
      return failAsync('protocol-error', 'the registry refers to an insecure address')
    }

    if (!isLocal && this.options.isLoopbackOnly) {
      return failAsync('not-supported', 'registries on other machines are not contacted in a simulation')
    }

    const token = this.#tokens.get(url.origin)
    const exchange = async (): Promise<Result<RegistryAnswer, Failure>> => {
      const response = await request(url, {
        method,
        headers: {Accept: ACCEPTED, ...(token !== undefined && {Authorization: `Bearer ${token}`})},
        idleMs: IDLE_MS,
        signal: this.options.signal,
        tls: isLocal ? unverifiedTls() : undefined,
      })
      const {headers, statusCode: status = 0} = response
      if (status !== 200 || method === 'HEAD') {
        response.destroy()
        return ok({url, status, headers, json: undefined})
      }

      const {bytes, isCut} = await readResponse(response, LIMITS.registryPageBytes)
      if (isCut) {
        return fail('refused', `the registry's answer is larger than ${LIMITS.registryPageBytes / 2 ** 20} MiB`)
      }

      return ok({url, status, headers, json: parseJson(bytes).unwrapOr(undefined)})
    }

    return ResultAsync.fromPromise(exchange(), unreachable).andThen((answer) => answer)
  }
}

/** True if the registry is on the machine that pulls the image. */
export function isOnLoopback({registry}: ImageReference): boolean {
  return isLoopbackHost(new URL(`https://${registry}`).hostname)
}

/** Only a registry on loopback may refer to loopback, and only there is HTTP allowed. A login in a URL would be sent. */
export function isAllowedAddress(url: URL, isRegistryOnLoopback: boolean): boolean {
  if (url.username !== '' || url.password !== '') return false
  if (!isLoopbackHost(url.hostname)) return url.protocol === 'https:'
  return isRegistryOnLoopback && ['http:', 'https:'].includes(url.protocol)
}

/** Reads a `Bearer` challenge. Its realm may be on another host: that of lscr.io is at ghcr.io. */
function tokenUrlOf({headers}: RegistryAnswer, repository: string): URL | undefined {
  const challenge = /(?:^|,)\s?Bearer (.*)/i.exec(headers['www-authenticate'] ?? '')?.[1] ?? ''
  const parameter = (name: string): string | undefined => {
    const [, quoted, bare] = new RegExp(`\\b${name}=(?:"([^"]*)"|([^\\s,]+))`, 'i').exec(challenge) ?? []
    return quoted ?? bare
  }

  const realm = parameter('realm')
  if (realm === undefined || !URL.canParse(realm)) return undefined

  const url = new URL(realm)
  const service = parameter('service')
  if (service !== undefined) url.searchParams.set('service', service)

  url.searchParams.set('scope', parameter('scope') ?? `repository:${repository}:pull`)
  return url
}

function checkStatus(answer: RegistryAnswer): Result<RegistryAnswer, Failure> {
  const {status} = answer
  if (status === 200) return ok(answer)
  if (status === 401 || status === 403) return fail('authentication', 'the repository is private, or does not exist')
  if (status === 404) return fail('not-found', 'the registry does not list this repository')
  if (status === 429) return fail('refused', 'the rate limit of the registry is reached (HTTP 429)')
  return fail('protocol-error', `the registry answered with HTTP ${status}`)
}

function unreachable(error: unknown): Failure {
  // The message of a TLS error quotes the server's certificate.
  const {code = 'no answer'} = error as NodeJS.ErrnoException
  return failure('unreachable', `the registry is unreachable (${code})`)
}
