/** The USER, WORKDIR and STOPSIGNAL of an OCI image. Proxmox VE restores them only for root@pam. */
export const INIT_KEYS = ['lxc.init.uid', 'lxc.init.gid', 'lxc.init.groups', 'lxc.init.cwd', 'lxc.signal.halt']

/** The regular expression of their values. A line break would start another option. */
export const INIT_VALUE = String.raw`[^\x00-\x1f]*`

/** A config file has one such line per variable. The API returns them as `env`, and restores them for any login. */
export const VARIABLE_KEY = 'lxc.environment.runtime'

/** The raw LXC options that give a container no access to its node. Restores, tests and uploads keep them. */
export const HARMLESS_RAW_KEYS = [...INIT_KEYS, VARIABLE_KEY]

/** True for every other raw LXC option. */
export function isRiskyRawKey(key: string): boolean {
  return key.startsWith('lxc.') && !HARMLESS_RAW_KEYS.includes(key)
}

/** Removes the harmless raw options from `key: value` lines. */
export function withoutHarmlessLines(lines: readonly string[]): string[] {
  return lines.filter((line) => !HARMLESS_RAW_KEYS.some((key) => line.startsWith(`${key}:`)))
}
