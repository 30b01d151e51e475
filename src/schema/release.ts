/** The Proxmox VE releases whose API description is built in, oldest first. */
export const PVE_VERSIONS = ['7.4', '8.4', '9.2', '9.3'] as const
export type PveVersion = (typeof PVE_VERSIONS)[number]

/** True for the release that introduced a behavior, and for all later ones. */
export function isAtLeast(release: PveVersion, since: PveVersion): boolean {
  return PVE_VERSIONS.indexOf(release) >= PVE_VERSIONS.indexOf(since)
}

/** The release of a version: `9.2` for `9.2.11`. */
export function releaseOfVersion(version: string): string {
  return numbersOf(version).slice(0, 2).join('.')
}

/** The newest server whose API is described completely. Updates within a release add parameters too. */
const DESCRIBED_UP_TO = '9.2.11'

/**
 * True if a bundled schema has everything that a server accepts. Only then may a request be refused before it is sent.
 * @param version as the server reports it, e.g. `9.2.11` or `7.4-17`
 */
export function isDescribed(version: string): boolean {
  return describingSchema(version) !== undefined
}

/** The schema that shapes the requests to a server: the one that describes it, or else the newest. */
export function schemaVersionFor(version: string): PveVersion {
  return describingSchema(version) ?? PVE_VERSIONS.at(-1)!
}

/** The schema of the server's release, or the next newer one of the same major version, which is a superset. */
function describingSchema(version: string): PveVersion | undefined {
  const [major, minor, patch] = numbersOf(version)
  const [lastMajor, lastMinor, lastPatch] = numbersOf(DESCRIBED_UP_TO)
  if ((major - lastMajor || minor - lastMinor || patch - lastPatch) > 0) return undefined
  return PVE_VERSIONS.find((release) => {
    const [series, last] = numbersOf(release)
    return series === major && minor <= last
  })
}

function numbersOf(version: string): [number, number, number] {
  const [major = 0, minor = 0, patch = 0] = version.split(/\D+/).map(Number)
  return [major, minor, patch]
}
