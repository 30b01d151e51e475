/** A Docker volume is known by its Compose service and mount point. Its path on the host changes when it is replaced. */

import type {Component, ComposeMount} from './component.js'

const VOLUME = /\/volumes\/[^/]+\/_data$/
const ANONYMOUS_VOLUME = /\/volumes\/[\da-f]{64}\/_data$/

/** True for the folder on the host that holds the files of a Docker volume. */
export function isVolumePath(path: string): boolean {
  return VOLUME.test(path)
}

/** Returns the folder of the Docker volume that holds a path, or is that path. */
export function volumeFolderOf(path: string): string | undefined {
  return /^.*?\/volumes\/[^/]+\/_data(?=\/|$)/s.exec(path)?.[0]
}

export function isAnonymousVolumePath(path: string): boolean {
  return ANONYMOUS_VOLUME.test(path)
}

/** Returns the mounts of the components that are in a backup. */
export function includedMounts(components: readonly Component[] = []): ComposeMount[] {
  return components.flatMap(({leftOut, mounts = []}) => (leftOut === undefined ? mounts : []))
}

/** Maps the path of each volume that is no longer mounted to the path that its service now has at that mount point. */
export function replacedVolumes(before: readonly ComposeMount[], now: readonly ComposeMount[]): Map<string, string> {
  const gone = before.filter(({path}) => isVolumePath(path) && !now.some((mount) => mount.path === path))
  let added = now.filter(({path}) => !before.some((mount) => mount.path === path))
  const replaced = new Map<string, string>()
  for (const {destination, path, service} of gone) {
    const successor = added.find((mount) => mount.service === service && mount.destination === destination)
    if (successor === undefined || replaced.has(path)) continue

    replaced.set(path, successor.path)
    // Each container of a scaled service has its own anonymous volume.
    added = added.filter((mount) => mount.path !== successor.path)
  }

  return replaced
}
