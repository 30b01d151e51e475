import type {Result} from 'neverthrow'
import type {Failure} from '../failure.js'

export interface ProbeLimits {
  readonly timeoutMs: number
  readonly signal?: AbortSignal
}

/** `seen` is the response, or the reason why there was none. */
export interface ProbeResult {
  readonly ok: boolean
  readonly seen: string
  /** True if the address is silent or has no route. A refused connection proves that it can be reached. */
  readonly isUnreachable?: boolean
}

/** Checks whether a port accepts connections. Fails if that cannot be checked. */
export type PortProbe = (host: string, port: number, limits: ProbeLimits) => Promise<Result<ProbeResult, Failure>>

/** Connections from this machine to a guest. */
export interface NetworkProbe {
  /** Checks whether a port accepts connections. */
  tcp(host: string, port: number, limits: ProbeLimits): Promise<ProbeResult>
  /**
   * Checks whether a GET request returns a status below 400. Sends nothing secret.
   * @param anyCertificate accepts any certificate, because none can be valid for an IP address
   */
  http(url: string, limits: ProbeLimits & {readonly anyCertificate: boolean}): Promise<ProbeResult>
}
