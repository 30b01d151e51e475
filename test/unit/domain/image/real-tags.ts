/** Tags that were really published. Each row is: image, current tag, other tags, and `patch minor major` (`-` for none). */
type Row = readonly [image: string, current: string, tags: string, expected: string]

/** The tags in the history of `library/IMAGE`. */
const OFFICIAL: readonly Row[] = [
  [
    'postgres',
    '16.4-alpine',
    '17rc1-alpine 16.6 16.6-alpine 16.6-alpine3.20 17.2-alpine 17-alpine 18.0',
    '- 16.6-alpine 17.2-alpine',
  ],
  ['postgres', '16', '9 12-beta3 17rc1 17 17.2 18-trixie latest', '- - 17'],
  ['postgres', '16.4-alpine3.20', '16.6-alpine3.20 17.2-alpine3.19 18.0-alpine3.22', '- 16.6-alpine3.20 -'],
  ['alpine', '3', '20240807 20250108 edge 3.22 3.22.2', '- - -'],
  ['alpine', '20240807', '20250108 edge 3 3.22', '- - 20250108'],
  [
    'nginx',
    '1.27.1-perl',
    '1.27.3 1.27.3-perl 1.27.3-bookworm-perl 1.29.2-perl 1.29.2-otel mainline-perl',
    '1.27.3-perl 1.29.2-perl -',
  ],
  ['redis', '7.2', '7.4 7.4.1 8.0-M01 8.0-M02 8', '- 7.4 -'],
  ['mariadb', '11.4.3', '11.4.8 11.6.2 11.7.1-rc 12.0.2 12.1.1-rc 12.0.2-noble lts', '11.4.8 11.6.2 12.0.2'],
  [
    'nextcloud',
    '29.0.7-fpm',
    '29.0.9-fpm 29.0.9-fpm-alpine 31.0.9-fpm 32.0.0-apache stable-fpm',
    '29.0.9-fpm - 31.0.9-fpm',
  ],
  ['traefik', 'v2.11.10', 'v2.11.29 v3.2.1 3.5.3 v3.5 v3.5.3-nanoserver-ltsc2022 comte', 'v2.11.29 - v3.2.1'],
  [
    'python',
    '3.12.6-bookworm',
    '3.13.0rc2-bookworm 3.13.0-bookworm 3.14.0a2-bookworm 3.14-rc-bookworm',
    '- 3.13.0-bookworm -',
  ],
  [
    'debian',
    'bookworm-20240904-slim',
    'bookworm-20241111-slim bookworm-20250929 bullseye-20250929-slim 12.12-slim',
    '- - bookworm-20241111-slim',
  ],
  ['ubuntu', '24.04', '22.04 24.10 25.04 noble-20251001 rolling', '- 24.10 25.04'],
  [
    'wordpress',
    '6.6.2-php8.1-apache',
    '6.7.1-php8.1-apache 6.8.3-php8.2-apache php8.1-apache',
    '- 6.7.1-php8.1-apache -',
  ],
  ['caddy', '2.8.4-alpine', '2.9.0-beta.3-alpine 2.10.2-alpine 2.10.2-builder-alpine', '- 2.10.2-alpine -'],
]

/** The tags in the history of `APP/docker-compose.yml`. */
const APP_STORE: readonly Row[] = [
  ['vaultwarden/server', '1.32.2', '1.31.0 1.32.5 1.33.0 1.37.1', '1.32.5 1.37.1 -'],
  ['immich-app/immich-server', 'v1.85.0', 'v1.73.0 v1.108.0 v1.135.3 v2.5.6 v3.1.0', '- v1.135.3 v3.1.0'],
  ['adguard/adguardhome', 'v0.107.52', 'v0.107.48 v0.107.79 v0.107.60', 'v0.107.79 - -'],
  [
    'forgejo/forgejo',
    '11.0.8-rootless',
    '11.0.11-rootless 15.0.4-rootless 16.0.3-rootless',
    '11.0.11-rootless - 16.0.3-rootless',
  ],
  [
    'gitea/gitea',
    '1.26.3-rootless',
    '1.26.4-rootless 1.27.2-rootless 1.25.4-rootless',
    '1.26.4-rootless 1.27.2-rootless -',
  ],
  ['blakeblackshear/frigate', '0.16.0', '0.15.1 0.16.4 0.17.2', '0.16.4 0.17.2 -'],
  ['hotio/qbittorrent', 'release-4.6.5', 'release-4.6.7 release-5.0.4 release-5.1.2', 'release-4.6.7 - release-5.1.2'],
  ['mealie-recipes/mealie', 'v3.4.0', 'v2.4.2 v3.8.0 v3.23.1', '- v3.23.1 -'],
  ['paperless-ngx/paperless-ngx', '2.20.8', '2.7.2 2.20.15 3.0.5', '2.20.15 - 3.0.5'],
  [
    'searxng/searxng',
    '2025.7.19-b95a3e9',
    '2025.12.9-b719d559b 2026.8.5-1689cb1b5 2026.8.20-487d7a96e',
    '- 2025.12.9-b719d559b 2026.8.20-487d7a96e',
  ],
  ['grafana/grafana', '12.3.1', '12.4.1 13.0.1-security-01', '- 12.4.1 -'],
  ['homeassistant/home-assistant', '2025.8.0', '2024.10.0 2025.11.2 2026.8.2', '- 2025.11.2 2026.8.2'],
  ['linuxserver/emby', 'version-4.9.1.90', '4.9.1 version-4.9.3.0 version-4.9.5.0', 'version-4.9.5.0 - -'],
  ['linuxserver/jackett', '0.22.756', '0.22.2367 0.24.1140 0.24.2424', '0.22.2367 0.24.2424 -'],
  ['linuxserver/jellyfin', '10.9.8', '10.9.11 10.10.6 10.11.9 10.11.11', '10.9.11 10.11.11 -'],
  [
    'linuxserver/plex',
    'version-1.32.5.7349-8f4248874',
    'version-1.32.8.7639-fb6452ebf version-1.41.0 1.43.3',
    'version-1.32.8.7639-fb6452ebf - -',
  ],
  ['louislam/uptime-kuma', '1.23.3', '1.19.6 1.23.13 2.5.0', '1.23.13 - 2.5.0'],
  ['n8nio/n8n', '0.207.1', '1.108.2 2.3.3 2.35.5', '- - 2.35.5'],
  ['photoprism/photoprism', '240711', '20210925 221105-bullseye 251130 260305', '- - 260305'],
  ['pihole/pihole', '2022.01.1', '2022.04.3 2022.10 2024.07.0 2025.10.3', '- 2022.04.3 2025.10.3'],
  ['portainer/portainer-ce', '2.33.0', '2.33.4 2.39.0 2.39.6-alpine', '2.33.4 2.39.0 -'],
  [
    'minio/minio',
    'RELEASE.2025-04-03T14-56-28Z',
    'RELEASE.2024-12-18T13-15-44Z RELEASE.2025-04-22T22-12-26Z',
    '- - RELEASE.2025-04-22T22-12-26Z',
  ],
  ['syncthing/syncthing', '1.29.3', '1.29.7 2.0.9 2.0.13', '1.29.7 - 2.0.13'],
]

export const REAL_TAGS: Readonly<Record<string, readonly Row[]>> = {
  'https://github.com/docker-library/official-images': OFFICIAL,
  'https://github.com/getumbrel/umbrel-apps': APP_STORE,
  'https://github.com/linuxserver/docker-qbittorrent/issues/387': [
    ['linuxserver/qbittorrent', '5.0.3', '5.0.4 20.04.1', '5.0.4 - -'],
  ],
  'https://github.com/podman-container-tools/skopeo/issues/907': [
    [
      'calico/node',
      'v3.9.3',
      'v3.9.3-3-g88a37ed v3.9.4 v3.9.4-3-gdde6b0c v3.9.5-amd64 v3.9.5-arm64 v3beta-rn-fixes',
      'v3.9.4 - -',
    ],
  ],
  'public Compose files': [
    ['linuxserver/sonarr', '4.0.1.929-ls222', '4.0.16.2944-ls302 4.0.20.3014-ls329 4.0.20', '4.0.20.3014-ls329 - -'],
  ],
}
