/** A bind mount or a volume of a container. */
export interface MountedPath {
  /** The mount type: `bind`, `volume` or `tmpfs`. */
  readonly type: string
  readonly source: string
  readonly destination: string
}

/** Describes how a NAS system such as Unraid arranges its files. */
export interface StorageLayout {
  /**
   * Returns one canonical path for files that the NAS exposes under several paths. These aliases are not symbolic
   * links, so they cannot be resolved in the usual way.
   */
  canonicalPath(path: string): string
  /**
   * True for the NAS folder that holds the data of all applications. If a container such as a file manager mounts this
   * whole folder, the folder does not count as that container's own data.
   */
  isOverview(path: string): boolean
  /**
   * Returns the host paths of a container's mounts that hold shared data, such as a media library, instead of the
   * application's own data.
   */
  sharedMounts(application: string, mounts: readonly MountedPath[]): string[]
}

/**
 * The NAS operating system of a service's host, such as Unraid. It is known if the config file also has an entry for
 * the NAS itself, with the same `host`.
 */
export interface Platform extends StorageLayout {
  /** `type` is the NAS's operating system, such as `unraid`. `server` is the NAS's service name in the config file. */
  readonly type: string
  readonly server: string
}

/** Returns the canonical form of a path on a service's host, for comparing it with other paths on that host. */
export function canonicalPath({platform}: {readonly platform?: Platform}, path: string): string {
  return platform?.canonicalPath(path) ?? path
}
