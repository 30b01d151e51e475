import type {BackupDamage, BootFault, ClusterFault} from '../faults/fault.js'
import type {Json} from './pve-error.js'
import type {UpidParts} from './upid.js'

/**
 * Every collection of the simulated cluster, by name, with the type of its records. Records are plain JSON. A noun that needs another collection adds a line
 * here (or merges it in from its own file: `declare module '../kernel/state.js' { interface State { … } }`). A type that is an array is an append-only list
 * (`store.append`).
 *
 * Keys: nodes by name, guests by VMID, storages by id, volumes by `volumeKey`, users by userid, tokens by `userid!tokenid`, the rest by their Proxmox id.
 */
export interface State {
  acl: AclRecord
  backupJobs: PropertyRecord
  /** When the schedule of each backup job became effective, in epoch seconds, because a new job does not catch up on earlier runs. */
  backupJobsSince: number
  clusterLog: readonly ClusterLogEntry[]
  /** Single records: `options` (datacenter.cfg). */
  datacenter: PropertyRecord
  domains: DomainRecord
  /** Active faults of the cluster, by id. */
  faults: FaultRecord
  /** Firewall configurations by scope: `cluster`, `node/NAME`, `qemu/VMID`, `lxc/VMID`, `group/NAME`. */
  firewall: FirewallRecord
  groups: GroupRecord
  guests: GuestRecord
  haGroups: PropertyRecord
  haResources: PropertyRecord
  haRules: PropertyRecord
  /** Resource mappings by `TYPE/ID`, e.g. `pci/gpu`. */
  mappings: PropertyRecord
  /** One record, `world`. */
  meta: MetaRecord
  metricServers: PropertyRecord
  /** Network interfaces by `NODE/IFACE`. */
  network: NetworkRecord
  /** Node configuration by node name (`/nodes/{node}/config`, dns, time, hosts). */
  nodeConfig: PropertyRecord
  nodes: NodeRecord
  /** Notification targets and matchers by `TYPE/NAME`, e.g. `matcher/default-matcher`. */
  notifications: PropertyRecord
  pools: PoolRecord
  replication: PropertyRecord
  roles: RoleRecord
  /** SDN objects by kind and id: `zones/ID`, `vnets/ID`, `subnets/ID`, … */
  sdn: PropertyRecord
  storages: StorageRecord
  taskLogs: readonly string[]
  tasks: TaskRecord
  tfa: TfaRecord
  tokens: TokenRecord
  /** The data of unfinished backup uploads, by volume key. */
  uploads: string
  users: UserRecord
  volumes: VolumeRecord
}

/** A fault that has changed the cluster, stored so that a later process can undo it. */
interface FaultRecord {
  readonly id: string
  readonly spec: ClusterFault
}

/** A section of a Proxmox VE configuration file, with the values as the API returns them. */
export type PropertyRecord = {readonly [key: string]: Json}

export interface MetaRecord {
  readonly fixture: string
  /** Name of the cluster; absent for a stand-alone server. */
  readonly clusterName?: string
  /** `config_version` of the cluster. */
  readonly clusterVersion?: number
  /** External device with votes for the quorum. */
  readonly quorumDevice?: QuorumDeviceRecord
  readonly version: {readonly version: string; readonly release: string; readonly repoid: string}
  /** HMAC key of tickets and CSRF tokens, base64. */
  readonly authKey: string
  /** The last process id of a task. */
  readonly lastPid: number
}

interface QuorumDeviceRecord {
  readonly host: string
  /** `ffsplit`: one vote, which decides a tie; `lms`: enough votes for the last remaining node to keep quorum. */
  readonly algorithm: 'ffsplit' | 'lms'
  readonly connected: boolean
}

export interface NodeRecord {
  readonly node: string
  readonly nodeid: number
  readonly ip: string
  /** False for a node that only has a configuration directory; `/nodes` does not list it. */
  readonly member: boolean
  /** `refusing`: the node is running, but its API is not. */
  readonly power: 'off' | 'on' | 'refusing'
  /** True if the node's API proxy is running, but not the daemon that carries out privileged requests. */
  readonly daemonDown?: boolean
  /** The number of that daemon's workers that wait for a hung share. */
  readonly blockedWorkers?: number
  /** False if the node is running, but disconnected from the others. */
  readonly connected: boolean
  /** When `connected` last changed, in epoch ms; absent if that was long ago. */
  readonly cutSince?: number
  readonly joinedSince?: number
  /** False if the node's name has no address (variant `offline-nodes`). */
  readonly resolves: boolean
  /** Epoch ms. */
  readonly bootedAt: number
  readonly downSince?: number
  readonly sockets: number
  readonly cores: number
  readonly memoryBytes: number
  /** Memory that the node uses without guests. */
  readonly baseMemoryBytes: number
  readonly swapBytes: number
  readonly rootfsTotalBytes: number
  /** Used space of the root file system without volumes. */
  readonly rootfsUsedBytes: number
  /** CPU usage without guests, 0..1. */
  readonly baseCpu: number
  readonly timezone: string
  /** Subscription level; empty without a subscription. */
  readonly level: string
  /** Packages that Proxmox VE only recommends, and that are not installed. */
  readonly lacks?: readonly string[]
  /** Folders and devices that the node does not have, with everything in them. All other paths exist. */
  readonly missingPaths?: readonly string[]
}

/** Options of a guest as in its configuration file; e.g. `memory` is text for a VM, and a number for a container. */
export type GuestConfig = {readonly [key: string]: number | string}

export interface GuestRecord {
  readonly vmid: number
  readonly type: 'lxc' | 'qemu'
  readonly node: string
  /** Includes `lock`, `template` and `parent`, as in the configuration file. */
  readonly config: GuestConfig
  /** Changes that the next start applies: new values, or null to delete an option. */
  readonly pending?: {readonly [key: string]: number | string | null}
  /** Drives whose disks are deleted when a pending deletion is applied. */
  readonly forcedDeletions?: readonly string[]
  /** Values on the cloud-init drive that differ from the configuration; null if the drive does not contain the option. */
  readonly cloudInit?: {readonly [key: string]: number | string | null}
  readonly snapshots?: {readonly [name: string]: SnapshotRecord}
  /** Present while the guest runs. */
  readonly run?: RunRecord
  /** How the guest behaves. Default: like an empty disk (VM) or a small system (container). */
  readonly behaviour?: GuestBehaviour
}

export interface SnapshotRecord {
  readonly config: GuestConfig
  readonly snaptime: number
  readonly description?: string
  readonly parent?: string
  readonly vmstate?: boolean
  readonly snapstate?: string
  readonly system?: SystemState
}

export interface RunRecord {
  readonly pid: number
  /** Epoch ms. */
  readonly startedAt: number
  /** `prelaunch`: the VM was started only for a backup, and its guest is not running yet. */
  readonly paused?: true | 'io-error' | 'prelaunch'
  /** The configuration at the start of the process. */
  readonly config: GuestConfig
  /** The fault of the disk from which the guest was started. */
  readonly bootFault?: BootFault
  /** Set if that fault stops the boot. */
  readonly isBootStuck?: true
  /** Set once `systemd-networkd-wait-online` was stopped. */
  readonly skipsNetworkWait?: true
  readonly agent?: AgentState
  /** Absent if cloud-init did not run, or if the boot was long ago. */
  readonly cloudInit?: CloudInitRun
  readonly leaving?: DepartureRecord
}

/** What cloud-init does during one boot. Seconds count from the start of the VM. */
export interface CloudInitRun {
  /** When it finishes. */
  readonly seconds: number | 'never'
  /** When the agent starts, if this boot installs it. */
  readonly agentSeconds?: number | 'never'
  readonly errors: readonly string[]
  /** Set if the seed reports a status: when that status becomes final. */
  readonly statusSeconds?: number | 'never'
  /** Lines on the serial console. */
  readonly output: readonly {readonly seconds: number; readonly text: string}[]
  /** NICs that its network data does not list, such as `net1`. */
  readonly downNics: readonly string[]
}

/** A VM process whose guest is being migrated to another node. */
export interface DepartureRecord {
  readonly to: string
  /** Ports on the target node for memory and disks, for a migration without a tunnel. */
  readonly ports: readonly number[]
  /** When everything was transferred, in epoch ms; since then, the process only waits for its end. */
  readonly overSince?: number
}

/** State of the guest agent, which is lost when the guest stops. */
export interface AgentState {
  /** When the guest started to boot, in epoch ms; absent if that was long ago. */
  readonly bootedAt?: number
  readonly frozen?: boolean
  readonly processes?: {readonly [pid: string]: ProcessRecord}
  readonly nextPid?: number
  /** True if the agent waits for the rest of an incomplete request, and no longer answers. */
  readonly stuck?: boolean
}

/** A program that the agent has started. */
export interface ProcessRecord {
  readonly running?: boolean
  /** The reply to `exec-status` when the program has ended. */
  readonly outcome?: {[key: string]: Json}
  /** When the program ends, in epoch ms; absent if it has ended. */
  readonly endsAt?: number
}

export interface GuestBehaviour {
  /** Seconds that a shutdown takes; absent if the guest ignores it. */
  readonly shutdownSeconds?: number
  /** Replies of the guest agent by command; absent if the fixture gives the guest no agent. */
  readonly agent?: {readonly [command: string]: Json}
  readonly isDiskFull?: boolean
  /** True if the agent reports the file systems of Home Assistant OS. */
  readonly readOnlyRoot?: boolean
  readonly system?: SystemState
}

/**
 * A `restricted` agent refuses to run programs and to open files, like that of the Red Hat family. SELinux denies a
 * `confined` one `cloud-init` and the logs.
 */
export type InstalledAgent = 'confined' | 'restricted' | 'unrestricted'

/** Changes that simulated commands have made on the disk of a guest. */
export interface SystemState {
  /** Contents by path, with one character per byte. */
  readonly files?: {readonly [path: string]: string}
  /** The guest agent that came with the image, or that cloud-init has installed. */
  readonly agent?: InstalledAgent
  /** The instance for which cloud-init has last applied user data. */
  readonly instanceId?: string | undefined
  /** The errors of the first boot, which the seed's status script keeps across reboots. */
  readonly seedErrors?: readonly string[]
  readonly isUpdated?: boolean
  /** The updates that are installed, while others are still pending. */
  readonly installed?: readonly string[]
  /** True after the `update` command of the Proxmox community scripts has updated the application. */
  readonly isAppUpdated?: boolean
  /** True after an update with the fault `bad-update`: all commands fail, and no port answers. */
  readonly isBroken?: boolean
  /** The `startedAt` of the run in which an update has asked for a reboot. */
  readonly rebootAskedIn?: number | undefined
  /** What goes wrong when the guest is started from this disk. */
  readonly bootFault?: BootFault
  /** A finished update job of the autopilot, until its folder is deleted. */
  readonly job?: {readonly folder: string; readonly report: string; readonly breaksGuest: boolean} | undefined
}

export interface StorageRecord {
  readonly storage: string
  readonly type: string
  /** Further fields in the reply to `/storage/{storage}`. */
  readonly config: PropertyRecord
  /** Position in the configuration file. */
  readonly order: number
  /** Size of the file system in bytes: of each node's own one, or of the shared one. */
  readonly totalBytes: number
  /** Bytes that are neither used nor available, such as the blocks that ext4 reserves for root. */
  readonly reservedBytes?: number
  /** Used space without volumes. */
  readonly usedBytes: number
  /** Space that the fault `storage-full` occupies, by node; '' for a shared storage. */
  readonly filled?: {readonly [node: string]: number}
  /** Storages with the same text share one file system. */
  readonly filesystem?: string
  /** Set if the login of a `pbs` storage has only the role `DatastoreBackup` on its server, and so cannot delete. */
  readonly isCreateOnly?: boolean
  /** Set if the server of a `pbs` storage verifies each new snapshot. */
  readonly verifyNew?: boolean
  /** Set if the nodes have no password for a `pbs` storage. */
  readonly lacksPassword?: boolean
  /** Nodes without the storage's volume group or pool. */
  readonly missingOn?: readonly string[]
  /** Set if the server of a network storage does not answer. */
  readonly isOffline?: boolean
  /** Set if a scrub has found permanent errors in the storage's ZFS pool. */
  readonly hasDataErrors?: boolean
  /** Set if the storage is mounted, but every access to it blocks. */
  readonly isHung?: boolean
  /** Set while only nfsd of an offline server is down: the nodes on which one API worker waits for it. */
  readonly waitingForNfsd?: readonly string[]
  /** Set if the disk of a `dir` storage is not mounted. Its directory is then on the root file system. */
  readonly isUnmounted?: boolean
  /** When the storage last went offline or lost its disk, in epoch ms. */
  readonly lostAt?: number
  /** The file system that is out of sight: the disk while it is not mounted, and afterwards the directory below it. */
  readonly hidden?: {
    readonly totalBytes: number
    readonly usedBytes: number
    readonly filesystem: string
    readonly volumes: readonly VolumeRecord[]
  }
  /** Why the nodes cannot log in to the host of an `esxi` storage. */
  readonly activationError?: string
  /** `SALT:SHA-256` of the password of an `esxi` storage. */
  readonly passwordHash?: string
}

export interface VolumeRecord {
  readonly volid: string
  readonly storage: string
  /** The node of a volume on local storage; absent for a shared one. */
  readonly node?: string
  readonly content: string
  readonly format: string
  /** Size of the disk in bytes, as the guest sees it. */
  readonly size: number
  /** Space that the volume uses on the storage, in bytes. */
  readonly used: number
  /** What the inode tables of a restored container take on LVM-thin, besides `used`; 0 until its first start. */
  readonly tableBytes?: number
  readonly ctime: number
  readonly vmid?: number
  /** The base volume of a linked clone. */
  readonly parent?: string
  readonly notes?: string
  readonly protected?: boolean
  /** Backup servers only: result of the last verification. */
  readonly verification?: 'failed' | 'ok'
  /** Time of that verification in epoch seconds; default: `ctime`. */
  readonly verifiedAt?: number
  readonly damage?: BackupDamage
  /** The data of an uploaded backup, with one character per byte. */
  readonly file?: string
  /** Backup servers only: fingerprint of the encryption key, or `1` if it has none. */
  readonly encrypted?: string
  /** Identifies the data on a guest's disk, because names are reused. The API never shows it. */
  readonly stamp?: string
  /** The stamp at the time of each snapshot, by the snapshot's name. */
  readonly snapshotStamps?: Readonly<Record<string, string | undefined>>
  /** Contents that only the simulator knows, e.g. of a template archive or a backup. */
  readonly inside?: Json
}

/** The key of a volume. It includes the node, because several nodes can have local volumes with the same id. */
export function volumeKey(volume: Pick<VolumeRecord, 'node' | 'volid'>): string {
  return `${volume.node ?? ''}/${volume.volid}`
}

export interface UserRecord {
  readonly userid: string
  readonly enable: boolean
  /** Expiry date in epoch seconds; 0 for none. */
  readonly expire: number
  /** `SALT:SHA-256`; absent: the user cannot log in. */
  readonly password?: string
  readonly firstname?: string
  readonly lastname?: string
  readonly email?: string
  readonly comment?: string
  readonly keys?: string
}

export interface TokenRecord {
  readonly userid: string
  readonly tokenid: string
  /** SHA-256 of the secret, in hex. */
  readonly secretHash: string
  readonly privsep: boolean
  readonly expire: number
  readonly comment?: string
}

export interface GroupRecord {
  readonly groupid: string
  readonly users: readonly string[]
  readonly comment?: string
}

/** A custom role; the built-in ones are in `access/roles.ts`. */
export interface RoleRecord {
  readonly roleid: string
  readonly privs: readonly string[]
}

/** Keyed by `aclKey`. */
export interface AclRecord {
  readonly path: string
  readonly type: 'group' | 'token' | 'user'
  readonly ugid: string
  readonly roleid: string
  readonly propagate: boolean
}

/** The key of an ACL entry. */
export function aclKey(entry: Pick<AclRecord, 'path' | 'roleid' | 'type' | 'ugid'>): string {
  return `${entry.path} ${entry.type} ${entry.ugid} ${entry.roleid}`
}

export interface DomainRecord {
  readonly realm: string
  readonly type: string
  readonly comment?: string
  readonly default?: boolean
  readonly tfa?: string
  readonly config?: PropertyRecord
}

/** A user's second factors, keyed by userid. */
interface TfaRecord {
  readonly entries: readonly TfaEntry[]
}

export interface TfaEntry {
  readonly id: string
  readonly type: 'recovery' | 'totp'
  readonly description: string
  readonly created: number
  readonly enable: boolean
  /** TOTP: base32 secret. */
  readonly secret?: string
  readonly digits?: number
  readonly step?: number
  readonly algorithm?: 'sha1' | 'sha256' | 'sha512'
  /** Recovery keys: SHA-256 of each unused one, null for used ones. */
  readonly keys?: readonly (string | null)[]
}

export interface PoolRecord {
  readonly poolid: string
  readonly comment?: string
  readonly vms: readonly number[]
  readonly storages: readonly string[]
}

export interface FirewallRecord {
  readonly rules?: readonly PropertyRecord[]
  readonly options?: PropertyRecord
  readonly aliases?: readonly PropertyRecord[]
  readonly ipsets?: readonly PropertyRecord[]
  readonly groups?: readonly PropertyRecord[]
  readonly comment?: string
}

interface NetworkRecord {
  readonly node: string
  readonly iface: string
  /** The active configuration, in the format of `GET /nodes/{node}/network/{iface}`; absent for a new interface that is not applied yet. */
  readonly active?: PropertyRecord
  /** The configuration after the next apply; null if the interface will be removed. Absent without a pending change. */
  readonly pending?: PropertyRecord | null
}

export interface TaskRecord extends UpidParts {
  readonly upid: string
  readonly endtime?: number
  /** Exit status; absent while the task is running. */
  readonly status?: string
}

interface ClusterLogEntry {
  readonly uid: number
  readonly time: number
  readonly pri: number
  readonly tag: string
  readonly pid: number
  readonly node: string
  readonly user: string
  readonly msg: string
}
