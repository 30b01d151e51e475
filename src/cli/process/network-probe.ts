import {unverifiedTls} from '../../config/network/authorities.js'
import {request} from '../../config/network/http-request.js'
import {dictionary} from '../../domain/dictionary.js'
import type {NetworkProbe, ProbeLimits, ProbeResult} from '../../domain/guest/network-probe.js'
import {MAX_REDIRECTS, RedirectChain} from '../../domain/text/redirect.js'
import {isTimeLimitAbort, withTimeLimit} from '../../domain/time/time-limit.js'
import {lookupOptions} from '../../proxmox/lookup.js'

/** Descriptions of socket errors. */
const WORDS = dictionary<string>({
  ECONNREFUSED: 'refuses connections',
  ECONNRESET: 'hung up',
  ENOTFOUND: 'has an unknown name',
})

/** Linux reports a `prohibit` route as EACCES, and a `blackhole` route as EINVAL. */
const NO_ROUTE = new Set(['EACCES', 'EHOSTDOWN', 'EHOSTUNREACH', 'EINVAL', 'ENETUNREACH'])

/** Sends network probes from this machine. Node's modules are loaded when the first probe needs them. */
export const networkProbe: NetworkProbe = {
  async tcp(host, port, limits) {
    const net = await import('node:net')
    const label = `${host.includes(':') ? `[${host}]` : host}:${port}`
    return settle(limits, label, (signal, done) => {
      const socket = net.connect({host, port, signal, ...lookupOptions(host)})
      socket.once('connect', () => done({ok: true, seen: `${label} accepts connections`}))
      socket.once('error', (error) => done(refusal(label, error)))
      return () => socket.destroy()
    })
  },

  async http(url, {anyCertificate, ...limits}) {
    const chain = new RedirectChain(url)
    const {host} = chain.url
    const tls = anyCertificate ? unverifiedTls() : undefined
    const follow = async (signal: AbortSignal): Promise<ProbeResult> => {
      const response = await request(chain.url, {
        ...chain.next,
        signal,
        tls,
        ...lookupOptions(chain.url.hostname),
      })
      const status = response.statusCode ?? 0
      const step = chain.follow(response)
      response.destroy()
      if (step === 'followed') return follow(signal)
      if (step === 'loop') return {ok: false, seen: `${url} redirects more than ${MAX_REDIRECTS} times`}
      return {ok: status > 0 && status < 400, seen: `${url} answers ${status}`}
    }

    return settle(limits, host, (signal, done) => {
      follow(signal).then(done, (error: Error) => done(refusal(host, error)))
      return () => {}
    })
  },
}

/** Runs one probe until it finishes, times out or is interrupted, and then releases its resources. */
function settle(
  {timeoutMs, signal}: ProbeLimits,
  label: string,
  attempt: (signal: AbortSignal, done: (result: ProbeResult) => void) => () => unknown,
): Promise<ProbeResult> {
  const begin = (ended: AbortSignal): Promise<ProbeResult> =>
    new Promise((resolve) => {
      const end = attempt(ended, (result) => {
        end()
        resolve(isTimeLimitAbort(ended) ? {ok: false, seen: `${label} does not answer`, isUnreachable: true} : result)
      })
    })
  return withTimeLimit(timeoutMs, begin, signal)
}

function refusal(label: string, error: NodeJS.ErrnoException): ProbeResult {
  if (NO_ROUTE.has(error.code ?? '')) return {ok: false, seen: `${label} cannot be reached`, isUnreachable: true}
  return {ok: false, seen: `${label} ${WORDS[error.code ?? ''] ?? `fails (${error.code ?? error.message})`}`}
}
