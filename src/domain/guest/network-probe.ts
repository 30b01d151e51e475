export interface ProbeLimits {
  readonly timeoutMs: number
  readonly signal?: AbortSignal
}

/** `seen` is the response, or the reason why there was none. */
export interface ProbeResult {
  readonly ok: boolean
  readonly seen: string
}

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
