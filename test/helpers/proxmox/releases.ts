export type Release = '8.4' | '9.2' | '9.3'

type Releases = readonly Release[]
const all: Releases | undefined = process.env['ALL_RELEASES'] ? ['8.4', '9.2', '9.3'] : undefined

/** For tests of behavior that all Proxmox VE releases share. `ALL_RELEASES=1` runs them on each release. */
export const RELEASES: Releases = all ?? ['9.3']

/** The newest release with a bundled schema. On later ones, what the schema rejects is left to the server. */
export const SCHEMA_RELEASE = '9.2' satisfies Release
