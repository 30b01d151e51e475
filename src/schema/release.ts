/** The Proxmox VE releases whose API description is built in, oldest first. */
export const PVE_VERSIONS = ['7.4', '8.4', '9.2', '9.3'] as const
export type PveVersion = (typeof PVE_VERSIONS)[number]

/** True for the release that introduced a behavior, and for all later ones. */
export function isAtLeast(release: PveVersion, since: PveVersion): boolean {
  return PVE_VERSIONS.indexOf(release) >= PVE_VERSIONS.indexOf(since)
}
