/** Preset settings for common applications. A preset's name can be used as the `type` of a service. */
export const PRESETS: ReadonlyMap<unknown, Readonly<Record<string, unknown>>> = new Map([
  // Debian's Caddy package stores certificates in the home folder of the user `caddy`.
  ['caddy', {type: 'systemd', unit: 'caddy', backup_paths: ['/etc/caddy', '/var/lib/caddy']}],
  // Nginx Proxy Manager uses the same paths with and without Docker.
  ['nginx-proxy-manager', {type: 'generic', backup_paths: ['/data', '/etc/letsencrypt'], sqlite: 'database.sqlite'}],
])

export const PRESET_NAMES = [...PRESETS.keys()] as readonly string[]

/**
 * Expands a service's preset to its settings. Settings in the config file take precedence. A Docker service gets no
 * paths from the preset, because they are read from its containers.
 */
export function withoutPreset<T extends object>(service: T & {readonly type?: unknown}): T {
  const preset = PRESETS.get(service.type)
  if (preset === undefined) return service

  const {sqlite, type} = preset
  return 'compose' in service || 'container' in service
    ? {...(sqlite !== undefined && {sqlite}), ...service, type: 'docker'}
    : {...preset, ...service, type}
}
