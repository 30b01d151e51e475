/** A bind mount or a volume of a container. */
export interface MountedPath {
  /** The mount type: `bind`, `volume` or `tmpfs`. */
  readonly type: string
  readonly source: string
  readonly destination: string
}

/** Describes how a NAS system such as Unraid arranges its files. */
export interface StorageLayout {
  /** Maps paths that are aliases of the same files, although no symbolic link connects them, to one canonical path. */
  canonicalPath(path: string): string
  /** True for a folder that holds the data of all applications. File managers mount it, but keep no data of their own in it. */
  isOverview(path: string): boolean
  /** Returns the sources of the mounts that are not the application's own data, such as a media library. */
  sharedMounts(application: string, mounts: readonly MountedPath[]): string[]
}

/** The NAS system on which a service runs. It is declared by another service with the same `host`. */
export interface Platform extends StorageLayout {
  /** Type of the service that declares the NAS system. `server` is that service's name. */
  readonly type: string
  readonly server: string
}

/** Returns the canonical form of a path on a service's host, for comparing it with other paths on that host. */
export function canonicalPath({platform}: {readonly platform?: Platform}, path: string): string {
  return platform?.canonicalPath(path) ?? path
}
