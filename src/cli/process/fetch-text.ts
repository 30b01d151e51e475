import type {IncomingMessage} from 'node:http'
import https from 'node:https'
import {err, ok, type Result} from 'neverthrow'
import {failure, type Failure, type FailureKind} from '../../domain/failure.js'
import {isTimeLimitAbort, withTimeLimit} from '../../domain/time/time-limit.js'
import type {ExternalNetwork} from '../../repositories/pve.js'

const MAX_BYTES = 4 * 2 ** 20
const MAX_REDIRECTS = 5
const TIMEOUT_MS = 30_000
/** Some sites refuse a request without a user agent. */
const HEADERS = {accept: 'text/plain, */*', 'user-agent': 'homelab'}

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
  const request = url.startsWith('https:') ? https.request : await plainRequest()
  return new Promise((resolve) => {
    const sent = request(url, {agent: false, headers: HEADERS, signal, ...(ca !== undefined && {ca})}, (reply) => {
      reply.on('error', (error) => resolve(err(unreachable(url, error))))
      const {location} = reply.headers
      const status = reply.statusCode ?? 0
      if (status >= 300 && status < 400 && location !== undefined) {
        reply.resume()
        resolve(ok({location}))
      } else if (status === 200) {
        void read(url, reply).then(resolve)
      } else {
        reply.resume()
        const kind = status === 404 || status === 410 ? 'not-found' : 'protocol-error'
        resolve(err(cannot(kind, url, `server returned ${status}`)))
      }
    })
    sent.on('error', (error) => resolve(err(unreachable(url, error))))
    // If the server switches protocols, Node emits neither a response nor an error.
    sent.on('upgrade', (_, socket) => {
      socket.destroy()
      resolve(err(cannot('protocol-error', url, 'the server switched to another protocol')))
    })
    sent.end()
  })
}

async function plainRequest(): Promise<typeof import('node:http').request> {
  // eslint-disable-next-line boundaries/dependencies -- only loaded for plain HTTP, long after startup
  const http = await import('node:http')
  return http.request
}

async function read(url: string, reply: IncomingMessage): Promise<Answer> {
  const chunks: Buffer[] = []
  let size = 0
  try {
    for await (const chunk of reply as AsyncIterable<Buffer>) {
      size += chunk.length
      if (size > MAX_BYTES) {
        reply.destroy()
        return err(cannot('protocol-error', url, `larger than ${MAX_BYTES / 2 ** 20} MiB`))
      }

      chunks.push(chunk)
    }
  } catch (error) {
    return err(unreachable(url, error as NodeJS.ErrnoException))
  }

  return ok(Buffer.concat(chunks).toString('utf8'))
}

function unreachable(url: string, {code = '', message, name}: NodeJS.ErrnoException): Failure {
  if (/CERT|SELF_SIGNED|UNABLE_TO_(?:GET|VERIFY)|ALTNAME/.test(code)) {
    return {
      ...cannot('certificate-untrusted', url, `certificate not trusted (${code})`),
      hint: 'Check the clock. For your own CA, set NODE_EXTRA_CA_CERTS=FILE',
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
