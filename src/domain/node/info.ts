/** Details of a node. Values that Proxmox VE did not report are absent. */
export interface NodeDetails {
  readonly node: string
  /** Proxmox VE release, e.g. `8.4.1`. */
  readonly version?: string
  readonly kernel?: string
  readonly bootMode?: string
  readonly secureBoot?: boolean
  readonly cpuModel?: string
  readonly cpuSockets?: number
  readonly cpuCores?: number
  /** Number of CPU threads. */
  readonly cpus?: number
  /** CPU usage, from 0 to 1. */
  readonly cpuUsage?: number
  /** Share of the time that the CPUs wait for disks, 0..1. */
  readonly ioWait?: number
  /** Average load of the last 1, 5 and 15 minutes. */
  readonly loadAverage?: readonly number[]
  readonly memoryBytes?: number
  readonly memoryUsedBytes?: number
  readonly swapBytes?: number
  readonly swapUsedBytes?: number
  /** Size of the node's root file system. */
  readonly rootBytes?: number
  readonly rootUsedBytes?: number
  readonly uptimeSeconds?: number
}

export interface NodeService {
  readonly service: string
  readonly description?: string
  /** Sub-state as systemd names it, e.g. `running` or `dead`. */
  readonly state: string
  /** Active state as systemd names it. */
  readonly activeState?: string
  /** Unit file state: `enabled`, `disabled`, `masked` or `not-found`. */
  readonly unitState?: string
}

/** An enabled service that is not running. A single server does not need corosync. */
export function isDown({service, state, unitState}: NodeService, standalone: boolean): boolean {
  return state !== 'running' && unitState === 'enabled' && !(standalone && service === 'corosync')
}

export interface NodeUpdate {
  readonly node: string
  readonly package: string
  readonly title?: string
  readonly installedVersion?: string
  readonly version: string
  readonly origin?: string
  readonly section?: string
  readonly priority?: string
}

/** An APT repository in the configuration of a node. */
export interface PackageSource {
  /** Path of the source file, e.g. `/etc/apt/sources.list.d/pve-enterprise.list`. */
  readonly path: string
  /** Position of the repository in the file, which the API uses as its identifier. */
  readonly index: number
  readonly enabled: boolean
  readonly urls: readonly string[]
}

export interface NodeCertificate {
  readonly node: string
  readonly file: string
  readonly subject?: string
  readonly issuer?: string
  readonly names?: readonly string[]
  /** SHA-256. */
  readonly fingerprint?: string
  readonly notBefore?: string
  readonly notAfter?: string
  readonly keyType?: string
  readonly keyBits?: number
  /** Days until the certificate expires; negative if it has expired. */
  readonly daysLeft?: number
}

export interface NodeTime {
  readonly node: string
  readonly timezone: string
  /** ISO 8601 UTC, whole seconds. */
  readonly time: string
  /** How far the node's wall clock is ahead of UTC. */
  readonly utcOffsetSeconds: number
  /** How far the node's clock is ahead of this machine's; absent if it was not measured. */
  readonly clockOffsetSeconds?: number
  /** How far the offset may be wrong because the node answered slowly; absent after a prompt answer. */
  readonly clockUncertaintySeconds?: number
}

export interface Subscription {
  readonly node: string
  /** Subscription status, e.g. `active`, `notfound` or `expired`. */
  readonly status: string
  readonly level?: string
  readonly productName?: string
  readonly message?: string
  readonly nextDueDate?: string
  readonly serverId?: string
  readonly sockets?: number
}

/** A point of a node's history. Values that were not measured are absent. */
export interface NodeUsagePoint {
  readonly time: string
  readonly cpuUsage?: number
  readonly ioWait?: number
  readonly loadAverage?: number
  readonly memoryUsedBytes?: number
  readonly swapUsedBytes?: number
  readonly rootUsedBytes?: number
  readonly netInBytesPerSecond?: number
  readonly netOutBytesPerSecond?: number
}

/** Clocks that differ by more than this disturb the cluster's own protocols (corosync, HA, Ceph). */
export const CLOCK_TOLERANCE_SECONDS = 2

/**
 * Measures the offset of a clock in whole seconds. The server's time is rounded down, and was taken at some point
 * between request and response, so the offset is uncertain by half of the round trip.
 * @param requested when the request was sent, in ms since 1970
 * @param heard when the response arrived, in ms since 1970
 */
export function clockOffset(
  time: string,
  requested: number,
  heard: number,
): Pick<NodeTime, 'clockOffsetSeconds' | 'clockUncertaintySeconds'> {
  const clockOffsetSeconds = Math.round((Date.parse(time) + 500 - (requested + heard) / 2) / 1000)
  const uncertainty = Math.floor((heard - requested) / 2 / 1000)
  return {clockOffsetSeconds, ...(uncertainty > 0 && {clockUncertaintySeconds: uncertainty})}
}
