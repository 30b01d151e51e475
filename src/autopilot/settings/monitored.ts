/** What can be monitored, and how it is called in output and messages. The names contain blanks, which names of services cannot. */
const NAMES = {
  service: (key: string) => key,
  external: (service: string) => `${service} (external URL)`,
  component: (key: string) => `${key.replace('/', ' (')})`,
  internet: () => 'internet connection',
  api: () => 'Proxmox VE API',
  quorum: () => 'cluster quorum',
  node: (node: string) => `node ${node}`,
  capacity: (node: string) => `capacity of ${node}`,
  folder: (path: string) => `backup folder ${path}`,
  file: (path: string) => `autopilot file ${path}`,
  heartbeat: () => 'address for heartbeats',
  storage: (key: string) => `storage ${key.split('/').toReversed().join(' on ')}`,
} as const

/** `capacity` is the memory and the root disk of a node. */
export type MonitoredKind = keyof typeof NAMES

/** Something that is monitored. It is recorded by kind and key; its name is for people. */
export interface Monitored {
  readonly kind: MonitoredKind
  /** Name of the service, node or shared storage; `pve1/local` for the storage of a node; `nas/disk1` for a component; path of the folder or file; empty if there is only one of the kind. */
  readonly key: string
  readonly name: string
}

export const monitored = (kind: MonitoredKind, key = ''): Monitored => ({kind, key, name: NAMES[kind](key)})

/** Locked while nodes are upgraded one after the other. */
export const ALL_NODES = 'the nodes'

/** The kinds that are observed by reading the state of the cluster. */
export const CLUSTER: ReadonlySet<MonitoredKind> = new Set(['api', 'capacity', 'node', 'quorum', 'storage'])

/** What runs out of space. */
export const SPACE: ReadonlySet<MonitoredKind> = new Set(['capacity', 'folder', 'storage'])

/** Returns a text for people who do not know the requests of this program: why the cluster does not answer. */
export function silenceOf(message: string): string {
  return `the cluster does not answer: ${message.replace(/^Cannot [^:]*: /, '')}`
}

/** True for a service and its external URL. The key of both is the name of the service. */
export const isOfService = ({kind}: Monitored): boolean => kind === 'service' || kind === 'external'

/** Returns the name of the service that is meant, or whose external URL or component is meant. */
export function serviceOf({key, kind}: Monitored): string | undefined {
  return kind === 'service' || kind === 'external' || kind === 'component' ? key.split('/')[0] : undefined
}

/** Like `serviceOf`, for the `name` of something that is monitored. */
export function serviceInName(name: string): string | undefined {
  return /^(\S+)(?: \(.*\))?$/.exec(name)?.[1]
}
