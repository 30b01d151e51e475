/** A bind mount or a volume of a container. */
export interface MountedPath {
  /** `bind`, `volume` or `tmpfs`. */
  readonly type: string
  readonly source: string
  readonly destination: string
}

/** How a NAS system arranges its files. */
export interface StorageLayout {
  /** Returns one name for all paths that may lead to the same files, although no symbolic link connects them. */
  canonicalPath(path: string): string
  /** True for a folder that holds the data of all applications. File managers mount it, but keep no data of their own in it. */
  isOverview(path: string): boolean
  /** Returns the sources of the mounts that are not the application's own data, such as a media library. */
  sharedMounts(application: string, mounts: readonly MountedPath[]): string[]
}

/** The NAS system on which a service runs. Another service with the same `host` describes it. */
export interface Platform extends StorageLayout {
  /** The type and the name of that service. */
  readonly type: string
  readonly server: string
}

/** Returns the name by which a path on the host of a service is compared with other paths on that host. */
export function canonicalPath({platform}: {readonly platform?: Platform}, path: string): string {
  return platform?.canonicalPath(path) ?? path
}
