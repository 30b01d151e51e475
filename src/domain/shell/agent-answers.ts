/** Replies of the QEMU guest agent, with our names. Values that the agent did not report are absent. */
export interface AgentReplies {
  readonly 'get-fsinfo': readonly GuestFileSystem[]
  readonly 'get-host-name': {readonly hostname: string}
  readonly 'get-osinfo': GuestOs
  /** Milliseconds since 1970. */
  readonly 'get-time': {readonly timeMs: number}
  readonly 'get-timezone': {readonly zone?: string; readonly offsetSeconds: number}
  readonly 'get-users': readonly GuestUser[]
  readonly 'get-vcpus': readonly GuestCpu[]
  readonly info: AgentInfo
}

/** Queries without parameters. */
export type AgentQuery = keyof AgentReplies

/** Commands without parameters. */
export type AgentCommand = 'fsfreeze-freeze' | 'fsfreeze-status' | 'fsfreeze-thaw' | 'fstrim' | 'ping' | 'shutdown'

export interface GuestFileSystem {
  /** Name of the device, e.g. `sda1`. */
  readonly name: string
  readonly mountpoint: string
  readonly type: string
  readonly totalBytes?: number
  readonly usedBytes?: number
  /** Disks that hold the file system, e.g. `/dev/sda`. */
  readonly disks: readonly string[]
}

interface GuestOs {
  readonly id?: string
  readonly name?: string
  readonly prettyName?: string
  readonly version?: string
  readonly versionId?: string
  readonly variant?: string
  readonly machine?: string
  readonly kernelRelease?: string
  readonly kernelVersion?: string
}

interface GuestUser {
  readonly user: string
  /** Windows only. */
  readonly domain?: string
  /** ISO 8601, UTC. */
  readonly loginTime?: string
}

interface GuestCpu {
  readonly id: number
  readonly online: boolean
  readonly canOffline: boolean
}

interface AgentInfo {
  readonly version: string
  /**
   * The enabled commands, without the prefix `guest-`. `disabled` lists those that the agent's configuration blocks.
   */
  readonly enabled: readonly string[]
  readonly disabled: readonly string[]
}

/** Result of `fstrim` for one file system; `error` if it cannot be trimmed. */
export interface TrimmedPath {
  readonly path: string
  readonly trimmedBytes?: number
  readonly error?: string
}
