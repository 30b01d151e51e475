import {err, ok, type Result} from 'neverthrow'
import {verifiedTls} from '../../config/network/authorities.js'
import {ProtocolSwitch, readResponse, request} from '../../config/network/http-request.js'
import {failure, type Failure, type FailureKind} from '../../domain/failure.js'
import {LIMITS} from '../../domain/limits.js'
import {isTimeLimitAbort, withTimeLimit} from '../../domain/time/time-limit.js'
import type {ExternalNetwork} from '../../repositories/pve.js'

const MAX_REDIRECTS = 5
const TIMEOUT_MS = 30_000
const HEADERS = {Accept: 'text/plain, */*'}

interface FetcherOptions {
  /** CAs to trust instead of the system's, as PEM. */
  readonly ca?: string
  readonly timeoutMs?: number
}

/**
 * Reads small text files, e.g. checksums and SSH keys. Checks certificates, and never follows a redirect from HTTPS to
 * HTTP. Fails with `unreachable`, `certificate-untrusted`, `not-found`, `protocol-error` or `interrupted`.
 */
export function textFetcher({ca, timeoutMs = TIMEOUT_MS}: FetcherOptions = {}): ExternalNetwork['fetchText'] {
  const read = async (url: string, signal: AbortSignal): Promise<Result<string, Failure>> => {
    let at = url
    for (let hop = 0; hop <= MAX_REDIRECTS; hop++) {
      const answer = await ask(at, signal, ca)
      if (answer.isErr()) return err(signal.aborted && !isTimeLimitAbort(signal) ? interrupted(url) : answer.error)
      if (typeof answer.value === 'string') return ok(answer.value)

      const next = new URL(answer.value.location, at)
      const isSafe = next.protocol === 'https:' || (next.protocol === 'http:' && new URL(at).protocol === 'http:')
      if (!isSafe) return err(cannot('protocol-error', url, `redirects to ${next.protocol}//${next.host}`))

      at = next.href
    }

    return err(cannot('protocol-error', url, `more than ${MAX_REDIRECTS} redirects`))
  }

  return async (url, signal) => withTimeLimit(timeoutMs, (ended) => read(url, ended), signal)
}

type Answer = Result<string | {readonly location: string}, Failure>

async function ask(url: string, signal: AbortSignal, ca: string | undefined): Promise<Answer> {
  try {
    const tls = ca === undefined ? undefined : verifiedTls(ca)
    const reply = await request(new URL(url), {headers: HEADERS, signal, tls})
    const {location} = reply.headers
    const status = reply.statusCode ?? 0
    if (status !== 200) {
      reply.destroy()
      if (status >= 300 && status < 400 && location !== undefined) return ok({location})

      const kind = status === 404 || status === 410 ? 'not-found' : 'protocol-error'
      return err(cannot(kind, url, `server returned ${status}`))
    }

    const {bytes, isCut} = await readResponse(reply, LIMITS.downloadedTextBytes)
    return isCut
      ? err(cannot('protocol-error', url, `larger than ${LIMITS.downloadedTextBytes / 2 ** 20} MiB`))
      : ok(bytes.toString())
  } catch (error) {
    if (error instanceof ProtocolSwitch) return err(cannot('protocol-error', url, error.message))
    return err(unreachable(url, error as NodeJS.ErrnoException))
  }
}

function unreachable(url: string, {code = '', message, name}: NodeJS.ErrnoException): Failure {
  if (/CERT|SELF_SIGNED|UNABLE_TO_(?:GET|VERIFY)|ALTNAME/.test(code)) {
    return {
      ...cannot('certificate-untrusted', url, `certificate not trusted (${code})`),
      hint: 'Check the clock. Add your own CA to the store of the system, or set NODE_EXTRA_CA_CERTS=FILE',
    }
  }

  if (name === 'AbortError' || name === 'TimeoutError') return cannot('unreachable', url, 'timed out')
  return cannot('unreachable', url, code === '' ? message : code)
}

function interrupted(url: string): Failure {
  return failure('interrupted', `interrupted while reading ${url}`)
}

function cannot(kind: FailureKind, url: string, why: string): Failure {
  return failure(kind, `cannot read ${url}: ${why}`, {details: {url}})
}
