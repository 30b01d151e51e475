/** Settings for common programs, which can be used as `type` of a service. */
export const PRESETS: ReadonlyMap<unknown, Readonly<Record<string, unknown>>> = new Map([
  // The Debian package stores certificates in the home folder of the user `caddy`.
  ['caddy', {type: 'systemd', unit: 'caddy', backup_paths: ['/etc/caddy', '/var/lib/caddy']}],
  // Installations without Docker use the same paths as the container.
  ['nginx-proxy-manager', {type: 'generic', backup_paths: ['/data', '/etc/letsencrypt'], sqlite: 'database.sqlite'}],
])

export const PRESET_NAMES = [...PRESETS.keys()] as readonly string[]

/**
 * Replaces the preset of a service by its settings. Settings in the file take precedence. A Compose project needs no paths,
 * because they are read from its file.
 */
export function withoutPreset<T extends object>(service: T & {readonly type?: unknown}): T {
  const preset = PRESETS.get(service.type)
  if (preset === undefined) return service
  const {sqlite, type} = preset
  return 'compose' in service || 'container' in service
    ? {...(sqlite !== undefined && {sqlite}), ...service, type: 'docker'}
    : {...preset, ...service, type}
}
