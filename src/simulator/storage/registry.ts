import {dictionary} from '../../domain/dictionary.js'
import {MIB} from '../../domain/units.js'
import {die} from '../kernel/pve-error.js'

/** The settings of an OCI image that a container inherits. */
export type ImageConfig = {
  /** ENTRYPOINT, followed by CMD. */
  readonly entrypoint?: string
  /** Each entry is `NAME=VALUE`. */
  readonly env?: readonly string[]
  readonly user?: {readonly uid: string; readonly gid: string; readonly groups?: string}
  readonly workdir?: string
  readonly stopSignal?: string
}

/** An image in the simulated OCI registry. */
interface RegistryImage {
  readonly tags: readonly string[]
  /** Size of the archive in bytes. */
  readonly size: number
  readonly config: (tag: string) => ImageConfig
}

const HUB = 'docker.io'
const PATH = 'PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin'

const shell = (): ImageConfig => ({entrypoint: '/bin/sh', env: [PATH]})

/** The images of the simulated registry. */
const IMAGES = dictionary<RegistryImage>({
  'grafana/grafana': {
    tags: ['12.0.0', 'latest'],
    size: 190 * MIB,
    config: () => ({
      entrypoint: '/run.sh',
      env: [`${PATH}:/usr/share/grafana/bin`, 'GF_PATHS_DATA=/var/lib/grafana'],
      user: {uid: '472', gid: '0', groups: '0'},
      workdir: '/usr/share/grafana',
    }),
  },
  'library/alpine': {tags: ['3.19', '3.20', '3.21', 'latest'], size: 4 * MIB, config: shell},
  'library/busybox': {tags: ['1.36', '1.37', 'latest'], size: 2 * MIB, config: shell},
  'library/debian': {tags: ['bookworm', 'trixie', 'latest'], size: 49 * MIB, config: shell},
  'library/nginx': {
    tags: ['1.27', 'alpine', 'latest'],
    size: 72 * MIB,
    config: () => ({
      entrypoint: "/docker-entrypoint.sh nginx -g 'daemon off;'",
      env: [PATH, 'NGINX_VERSION=1.27.5'],
      stopSignal: 'SIGQUIT',
    }),
  },
  'library/postgres': {
    tags: ['16', '17', '17.5', '17.6', 'latest'],
    size: 152 * MIB,
    config(tag) {
      const major = tag === '16' ? 16 : 17
      return {
        entrypoint: 'docker-entrypoint.sh postgres',
        env: [`${PATH}:/usr/lib/postgresql/${major}/bin`, `PG_MAJOR=${major}`, 'PGDATA=/var/lib/postgresql/data'],
        stopSignal: 'SIGINT',
      }
    },
  },
  'library/redis': {
    tags: ['7', '8', 'latest'],
    size: 52 * MIB,
    config: () => ({entrypoint: 'docker-entrypoint.sh redis-server', env: [PATH], workdir: '/data'}),
  },
  'library/ubuntu': {tags: ['22.04', '24.04', 'latest'], size: 29 * MIB, config: shell},
})

/**
 * Finds an image by its reference without a tag. Only one registry is simulated.
 * @throws PveError 500 with the message of `skopeo` for any other image
 */
export function registryImage(reference: string): RegistryImage {
  const parts = reference.split('/')
  const hasHost = parts.length > 1 && /[.:]/.test(parts[0]!)
  const host = hasHost ? parts[0]! : HUB
  const name = (hasHost ? parts.slice(1) : parts).join('/')
  if (host !== HUB) {
    return die(`pinging container registry ${host}: Get "https://${host}/v2/": dial tcp: lookup ${host}: no such host`)
  }

  const image = IMAGES[name.includes('/') ? name : `library/${name}`]
  return image ?? die(`Error reading manifest from ${host}/${name}: requested access to the resource is denied`)
}
