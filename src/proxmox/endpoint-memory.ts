/** Addresses and fingerprints that were learned from the cluster; not secret. */
export interface LearnedEndpoints {
  /**
   * The configured fingerprint that these entries were verified with. The cache is discarded if the configured
   * fingerprint changes.
   */
  readonly anchor?: string
  /** Learned addresses and fingerprints of each node. */
  readonly nodes: Readonly<Record<string, LearnedNode>>
  /** The verified fingerprint of each endpoint. */
  readonly pins: Readonly<Record<string, string>>
  /**
   * When each endpoint last failed while another one worked, in ms since 1970. These endpoints are tried last for a few
   * minutes.
   */
  readonly failed: Readonly<Record<string, number>>
}

export interface LearnedNode {
  readonly endpoint?: string
  readonly fingerprint?: string
}

/**
 * Caches the learned endpoints between runs. Its methods never throw, because commands also work without the cache,
 * just a few seconds slower.
 */
export interface EndpointCache {
  load(): LearnedEndpoints | undefined
  save(knowledge: LearnedEndpoints): void
}
