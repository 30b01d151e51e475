/**
 * Builds the display name for each kind of monitored item. Items other than services always get a name with a space, so
 * that it cannot collide with a service name.
 */
const NAMES = {
  service: (key: string) => key,
  external: (service: string) => `${service} (external URL)`,
  component: (key: string) => `${key.replace('/', ' (')})`,
  certificate: (key: string) => `${key.replace('/', ' (certificate of ')})`,
  internet: () => 'internet connection',
  network: () => 'network of this machine',
  api: () => 'Proxmox VE API',
  quorum: () => 'cluster quorum',
  node: (node: string) => `node ${node}`,
  docker: (address: string) => `Docker on ${address === 'localhost' ? 'this machine' : address}`,
  capacity: (node: string) => `capacity of ${node}`,
  memory: () => 'memory of this machine',
  folder: (path: string) => `backup folder ${path}`,
  file: (path: string) => `config file ${path}`,
  heartbeat: () => 'heartbeat URL',
  storage: (key: string) => `storage ${key.split('/').toReversed().join(' on ')}`,
} as const

/** The kinds of items that are monitored. `capacity` stands for the memory and root disk of a node. */
export type MonitoredKind = keyof typeof NAMES

/**
 * Something that is monitored, such as a service, node or storage. The state database identifies it by `kind` and
 * `key`; `name` is for display.
 */
export interface Monitored {
  readonly kind: MonitoredKind
  /**
   * Identifies the monitored item among others of its kind. It is a name or a path, for example `pve1/local` for a
   * node's storage or `nas/disk1` for a disk of a service. Empty if there is only one item of the kind.
   */
  readonly key: string
  readonly name: string
}

export const isMonitoredKind = (kind: string): kind is MonitoredKind => Object.hasOwn(NAMES, kind)

export const monitored = (kind: MonitoredKind, key = ''): Monitored => ({kind, key, name: NAMES[kind](key)})

/** The name of the lock that is held during a rolling upgrade of the nodes. */
export const ALL_NODES = 'the nodes'

/** The kinds of monitored items whose health comes from the Proxmox VE API. */
export const CLUSTER_KINDS: ReadonlySet<MonitoredKind> = new Set(['api', 'capacity', 'node', 'quorum', 'storage'])

/** The kinds of monitored items that can run out of space. */
export const SPACE: ReadonlySet<MonitoredKind> = new Set(['capacity', 'folder', 'memory', 'storage'])

/** The alert text for a stopped Docker, which a health check or a run may notice first. */
export const DOCKER_DOWN_TEXT = 'the Docker daemon is not running. Start it, e.g. with systemctl start docker'

/** True if a monitored item is a service or its external URL. Both use the service name as their key. */
export const isOfService = ({kind}: Monitored): boolean => kind === 'service' || kind === 'external'

/**
 * Returns the name of the service that a monitored item belongs to. Returns undefined for other items, such as nodes
 * and storages.
 */
export function serviceOf({key, kind}: Monitored): string | undefined {
  return ['certificate', 'component', 'external', 'service'].includes(kind) ? key.split('/')[0] : undefined
}
