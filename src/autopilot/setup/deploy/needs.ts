import {compact} from '../../../domain/compact.js'
import {readDisk} from '../../../domain/device/disks.js'
import {isDiskKey} from '../../../domain/guest-config/keys.js'
import type {GuestType} from '../../../domain/guest.js'
import {bridgePath} from '../../../domain/role/pool-scope.js'
import {sftpServer} from '../../../domain/shell/ssh-address.js'
import {parsePropertyString} from '../../../domain/text/property-string.js'
import {remoteHost, type RemoteHost} from '../../core/programs/remote-host.js'
import {coversFutureGuests} from '../../core/settings/series.js'
import {
  deployAllows,
  guestSelector,
  type AutopilotSettings,
  type ServiceSettings,
} from '../../core/settings/settings.js'
import {destinationsOf, isInCluster, localFolder, targetsOf} from '../../core/settings/target.js'
import {isProxmoxStorage} from '../../destinations/proxmox/volumes.js'
import {RESTORE_POOL, TEST_POOL} from '../../platforms/proxmox/deployed.js'

/** The properties of a guest that determine which access the autopilot needs for it. */
export interface GuestFacts {
  readonly vmid: number
  /** The guest's config. Absent if the guest was deleted or its node is offline. */
  readonly config?: Readonly<Record<string, unknown>>
  /** The Proxmox storages that receive the guest's backups and copies. */
  readonly backupStorages: readonly string[]
  /** True if root access is needed to restore some of the guest's settings, or to remove them for a restore test. */
  readonly needsRoot: boolean
  /** True for a container with variables, such as any container from an OCI image. */
  readonly hasVariables?: boolean
  /** True if `updates.services: all` skips the guest, for example because it is a privileged container. */
  readonly isSkippedByRule?: boolean
}

interface ClusterFacts {
  /** Major release of Proxmox VE. */
  readonly release: number
  /** The guests by service name. Guests with an unknown VMID are omitted. */
  readonly guests: ReadonlyMap<string, GuestFacts>
  /** The VMIDs of all guests, including those that the config file excludes. */
  readonly vmids: readonly number[]
  /** The default storages for backups and their copies. Guests that are created in the future will use them. */
  readonly defaultStorages: readonly string[]
  /** The guests that belong to a series of snapshots. */
  readonly seriesGuests?: readonly {readonly type: GuestType; readonly vmid: number}[]
  /** The SDN zone of each VNet. */
  readonly zones: ReadonlyMap<string, string>
}

/** What the autopilot needs a permission for, as shown to the user. */
export type Purpose =
  | 'backups'
  | 'copies'
  | 'finding full disks'
  | 'finding guests without backups'
  | 'monitoring'
  | 'reading a container with variables'
  | 'restore tests'
  | 'restores as new guests'
  | 'restores in place'
  | 'root-only restores'
  | 'snapshots'
  | 'start and stop'
  | 'system files'
  | 'the cluster export'
  | 'the recovery kit'
  | 'updates'

export interface Need {
  readonly purpose: Purpose
  /** The service that needs the access. Absent for cluster-wide needs. */
  readonly service?: string
  /** The guest that the autopilot needs access to. Without `vmid`, it stands for guests that will be created later. */
  readonly guest?: {readonly type: GuestType; readonly vmid?: number}
  /**
   * Set if only future guests need this permission. `autopilot deploy` grants it in advance, but does not warn if it is
   * missing.
   */
  readonly isAssumed?: true
}

export interface PrivilegeNeed extends Need {
  readonly path: string
  readonly privilege: string
}

export interface AccessNeeds {
  readonly facts: ClusterFacts
  readonly privileges: readonly PrivilegeNeed[]
  /**
   * The VMIDs of all existing guests, even those that the config file excludes. When the API token gets privileges for
   * future guests, these guests must not be covered by accident.
   */
  readonly vmids: readonly number[]
  /** The services whose VMID is unknown. The autopilot cannot be granted privileges on their guests. */
  readonly notFound: readonly string[]
  /** The services whose guest configuration could not be read, because the guest was deleted or its node is offline. */
  readonly unread: readonly string[]
  /**
   * The operations that need root SSH access to the nodes. Each needs access to all nodes, because guests can migrate.
   */
  readonly nodes: readonly Need[]
  /** The hosts on which commands run over SSH. */
  readonly hosts: readonly RemoteHost[]
  /** The SFTP servers that store restic repositories. These servers may not allow shell commands. */
  readonly sftpHosts: readonly RemoteHost[]
}

type Grants = readonly (readonly [path: string, ...privileges: string[]])[]

/** An autopilot operation, with the privileges and SSH access that it uses. */
interface Use extends Need {
  readonly grants?: Grants
  readonly usesNodes?: boolean
}

const AUDIT: Grants = [
  ['/', 'Sys.Audit'],
  ['/nodes', 'Sys.Audit'],
  ['/storage', 'Datastore.Audit'],
]
/** Backup jobs and `except` can select guests by their pools. */
const GUESTS: Grants = [
  ['/vms', 'VM.Audit'],
  ['/pool', 'Pool.Audit'],
]
const RULE_UPDATE = {strategy: 'detected', snapshot: true, restart: false} as const
const EXPORT: Grants = [...GUESTS, ['/sdn', 'SDN.Audit'], ['/mapping', 'Mapping.Audit']]
/**
 * The privileges needed to restore a backup as a new guest. They include config privileges, because the restore sets
 * the guest's name, NICs and container volumes.
 */
const NEW_GUEST = ['VM.Allocate', 'VM.Audit', 'VM.Config.Disk', 'VM.Config.Network', 'VM.Config.Options']
/**
 * The privileges needed to overwrite a container with a backup. VM.Allocate is included because the container's
 * firewall rules are not restored without it.
 */
const OVERWRITE_CONTAINER = ['VM.Allocate', 'VM.Config.Disk']
/** Privileges to prepare a test VM: add a serial port, detach the node's drives, and reduce its memory and NUMA nodes. */
const TEST_VM = ['VM.Config.CDROM', 'VM.Config.CPU', 'VM.Config.HWType', 'VM.Config.Memory']

/**
 * Works out all API privileges and SSH access that the autopilot's jobs need. `deploy` grants them, and `validate
 * --online` tests them. Node upgrades are not included, because they are never scheduled.
 */
export function accessNeeds(settings: AutopilotSettings, facts: ClusterFacts): AccessNeeds {
  const services = settings.services.filter((service) => isInCluster(service) && !service.isGone)
  const uses = [
    ...clusterUses(settings),
    ...guestUses(settings, services, facts),
    ...futureUses(settings, facts),
    ...seriesUses(settings, facts),
  ]
  const privileges = uses.flatMap(({grants = [], usesNodes: _, ...need}) =>
    grants.flatMap(([path, ...names]) => names.map((privilege) => ({...need, path, privilege}))),
  )
  return {
    // Skip the privileges for resource mappings and bridges before Proxmox VE 8, which introduced them.
    privileges: privileges.filter(({privilege}) => facts.release >= 8 || !/^(?:Mapping\.|SDN\.Use)/.test(privilege)),
    vmids: facts.vmids,
    notFound: services.map(({name}) => name).filter((name) => !facts.guests.has(name)),
    unread: [...facts.guests].filter(([, {config}]) => config === undefined).map(([name]) => name),
    nodes: uses.filter(({usesNodes}) => usesNodes === true),
    facts,
    ...namedHosts(settings),
  }
}

/**
 * Lets an autopilot that holds backups see its own container and the backup jobs, so that its recovery kit can name the
 * VMID, the disk and the storage with the container's backups. A token that sees all guests needs nothing more.
 */
export function withKitNeeds(needs: AccessNeeds, settings: AutopilotSettings, vmid: number | undefined): AccessNeeds {
  const holdsBackups = destinationsOf(settings).some(({backup}) => localFolder(backup) !== undefined)
  if (!holdsBackups || needs.privileges.some(({path}) => path === '/vms')) return needs

  const purpose = 'the recovery kit'
  const added: PrivilegeNeed[] = [
    {purpose, path: '/', privilege: 'Sys.Audit'},
    {purpose, path: '/pool', privilege: 'Pool.Audit'},
    {purpose, path: `/vms/${vmid ?? 'VMID'}`, privilege: 'VM.Audit'},
  ]
  return {...needs, privileges: [...needs.privileges, ...added]}
}

function clusterUses({clusterExport, guests, hasSystemFiles, monitoring, services}: AutopilotSettings): Use[] {
  if (!monitoring.cluster) return []

  const uses: Use[] = [{purpose: 'monitoring', grants: AUDIT}]
  if (guests !== undefined || services.some((service) => service.backup && isInCluster(service))) {
    uses.push({purpose: 'finding guests without backups', grants: GUESTS})
  }

  if (clusterExport === undefined) return uses
  return [
    ...uses,
    {purpose: 'the cluster export', grants: EXPORT},
    {purpose: 'system files', usesNodes: hasSystemFiles === true},
  ]
}

function guestUses(settings: AutopilotSettings, services: readonly ServiceSettings[], facts: ClusterFacts): Use[] {
  return services.flatMap((service) => {
    const guest = facts.guests.get(service.name)
    if (guest === undefined) return []

    const owner = {service: service.name, guest: {type: guestSelector(service)[0], vmid: guest.vmid}}
    return serviceUses(settings, service, `/vms/${guest.vmid}`, guest, facts).map((use) => ({...use, ...owner}))
  })
}

/**
 * Returns the permissions that the autopilot will need for guests created in the future. With `guests: all`, it manages
 * new guests automatically, using default settings.
 */
function futureUses(settings: AutopilotSettings, facts: ClusterFacts): Use[] {
  const guest = {backupStorages: facts.defaultStorages, needsRoot: false}
  return (settings.guests === undefined ? [] : ['vm', 'lxc']).flatMap((type) => {
    const service = {...futureService(type), ...(settings.updates.rule && {update: RULE_UPDATE})}
    const owner = {guest: {type: guestSelector(service)[0]}, isAssumed: true as const}
    return serviceUses(settings, service, '/vms', guest, facts).map((use) => ({...use, ...owner}))
  })
}

/** An existing guest that joins a series later, for example by a new tag, needs another `deploy`. */
function seriesUses({snapshotSeries = []}: AutopilotSettings, {seriesGuests = []}: ClusterFacts): Use[] {
  if (snapshotSeries.length === 0) return []

  const purpose = 'snapshots'
  const uses: Use[] = [
    {purpose, grants: GUESTS},
    ...seriesGuests.map((guest): Use => ({purpose, guest, grants: [[`/vms/${guest.vmid}`, 'VM.Snapshot']]})),
  ]
  if (snapshotSeries.some(coversFutureGuests)) uses.push({purpose, isAssumed: true, grants: [['/vms', 'VM.Snapshot']]})
  return uses
}

/** The default settings of a new guest that is added automatically because the config file has `guests: all`. */
export function futureService(type: string): ServiceSettings {
  return {name: '', type, backup: true, paths: [], exclude: [], restoreTest: {priority: 'normal'}}
}

/**
 * Returns the operations that the autopilot runs for one guest, with the access each needs.
 * @param own the guest's ACL path
 */
function serviceUses(
  settings: AutopilotSettings,
  service: ServiceSettings,
  own: string,
  guest: Omit<GuestFacts, 'vmid'>,
  {release, zones}: ClusterFacts,
): Use[] {
  const {backup, restoreTest, type} = service
  const update = guest.isSkippedByRule ? undefined : service.update
  // To run a program in a VM, the autopilot uses the guest agent. For a container, it uses `pct exec` on the node.
  const isContainer = type === 'lxc'
  const agentPrivilege = release >= 9 ? 'VM.GuestAgent.Unrestricted' : 'VM.Monitor'
  const agent = isContainer ? [] : [agentPrivilege]
  const uses: Use[] = [{purpose: 'monitoring', grants: [[own, 'VM.Audit']]}]
  // Earlier releases have only VM.Monitor, which would also let the token run programs in the VM.
  if (!isContainer && release >= 9) uses.push({purpose: 'finding full disks', grants: [[own, 'VM.GuestAgent.Audit']]})
  if (deployAllows(settings, 'start_stop', service)) {
    uses.push({purpose: 'start and stop', grants: [[own, 'VM.PowerMgmt']]})
  }

  // Updates with a snapshot need power privileges, because a rollback stops and starts the guest.
  if (update?.snapshot === true) uses.push({purpose: 'updates', grants: [[own, 'VM.PowerMgmt', 'VM.Snapshot']]})
  if (update?.restart === true) uses.push({purpose: 'updates', grants: [[own, 'VM.PowerMgmt']]})
  if (update !== undefined && update.host === undefined && update.strategy !== 'plugin') {
    uses.push({purpose: 'updates', grants: [[own, ...agent]], usesNodes: isContainer})
  }

  if (!backup) return uses

  uses.push(
    {purpose: 'backups', grants: [[own, 'VM.Backup'], ...guest.backupStorages.map((id) => storageGrant(id))]},
    // Copies need SSH to the nodes, because the API can neither read nor write a backup archive.
    {purpose: 'copies', usesNodes: targetsOf(settings, service).some((target) => !isProxmoxStorage(target))},
  )
  if (guest.hasVariables) {
    uses.push({purpose: 'reading a container with variables', grants: [[own, 'VM.Config.Options']]})
  }

  const resources = resourceGrants(isContainer, guest.config ?? {}, zones)
  // A restore ejects missing ISO images.
  const eject = isContainer ? [] : ['VM.Config.CDROM']
  const restores: Use[] = []
  if (deployAllows(settings, 'restore_as_new', service)) {
    restores.push({
      purpose: 'restores as new guests',
      grants: [[`/pool/${RESTORE_POOL}`, ...NEW_GUEST, ...eject], ...resources],
    })
  }

  if (deployAllows(settings, 'restore_in_place', service)) {
    // A VM gets back the disks that its backup leaves out.
    const overwrite = ['VM.PowerMgmt', ...(isContainer ? OVERWRITE_CONTAINER : ['VM.Config.Disk'])]
    restores.push({purpose: 'restores in place', grants: [[own, ...overwrite, ...eject], ...resources]})
  }

  if (restoreTest !== undefined) {
    const {storage} = settings.restoreTests
    const grants: Grants = [
      [`/pool/${TEST_POOL}`, ...NEW_GUEST, 'VM.PowerMgmt', 'VM.Console', ...agent, ...(isContainer ? [] : TEST_VM)],
      // Restore tests need this privilege to ping the original VM's guest agent. It was added in Proxmox VE 9.
      ...(!isContainer && release >= 9 ? [[own, 'VM.GuestAgent.Audit'] as const] : []),
      ...resources.filter(([path]) => storage === undefined || !path.startsWith('/storage/')),
      ...(storage === undefined ? [] : [storageGrant(storage)]),
    ]
    restores.push({purpose: 'restore tests', grants, usesNodes: isContainer})
  }

  return [...uses, ...restores, {purpose: 'root-only restores', usesNodes: restores.length > 0 && guest.needsRoot}]
}

function storageGrant(storage: string): Grants[number] {
  return [`/storage/${storage}`, 'Datastore.AllocateSpace', 'Datastore.Audit']
}

/**
 * Returns the privileges needed to use a guest's storages, bridges and mapped devices. Proxmox VE requires them for a
 * restore (`check_restore_permissions` in qemu-server).
 */
function resourceGrants(
  isContainer: boolean,
  config: Readonly<Record<string, unknown>>,
  zones: ClusterFacts['zones'],
): Grants {
  const type = isContainer ? 'lxc' : 'qemu'
  return Object.entries(config).flatMap(([key, value]): Grants => {
    const text = String(value)
    if (isDiskKey(type, key) && !key.startsWith('unused')) {
      const {kind, storage} = readDisk(type, key, text)
      return kind === 'cdrom' || storage === undefined ? [] : [storageGrant(storage)]
    }

    if (key === 'rng0' && text.includes('/dev/hwrng')) return [['/mapping/hwrng', 'Mapping.Use']]
    if (/^virtiofs\d+$/.test(key)) {
      return [[`/mapping/dir/${parsePropertyString(text, {defaultKey: 'dirid'}).get('dirid')}`, 'Mapping.Use']]
    }

    if (!/^(?:net|usb|hostpci)\d+$/.test(key)) return []

    const properties = parsePropertyString(text)
    const [bridge, mapping, tag, trunks] = ['bridge', 'mapping', 'tag', 'trunks'].map((name) => properties.get(name))
    if (mapping !== undefined) return [[`/mapping/${key.startsWith('usb') ? 'usb' : 'pci'}/${mapping}`, 'Mapping.Use']]
    if (bridge === undefined) return []

    const path = bridgePath(bridge, zones)
    const use = [tag === undefined || trunks !== undefined ? path : `${path}/${tag}`, 'SDN.Use'] as const
    // If the bridge is a VNet in an SDN zone, also require the SDN.Audit privilege. Without it, the autopilot cannot
    // check its own privileges on the VNet.
    return zones.has(bridge) ? [use, [path, 'SDN.Audit']] : [use]
  })
}

/** Returns the SSH and SFTP hosts in the config file. Needs no cluster connection. */
export function namedHosts(settings: AutopilotSettings): Pick<AccessNeeds, 'hosts' | 'sftpHosts'> {
  const ofServices = settings.services.flatMap(({host, update}) => [host, update?.host])
  const checks = settings.monitoring.services.flatMap((service) => service.checks)
  // Only a `host` that is an object is an SSH host. A string is just the address that a network health check tests.
  const ofChecks = checks.map(({host}) => (typeof host === 'object' ? (host as RemoteHost) : undefined))
  const sftp = destinationsOf(settings).map(({backup}) => {
    const server = sftpServer(backup.repository ?? '')
    return server && remoteHost(server)
  })
  return {hosts: distinct([...ofServices, ...ofChecks]), sftpHosts: distinct(sftp)}
}

function distinct(hosts: readonly (RemoteHost | undefined)[]): RemoteHost[] {
  // Of two entries for one login, the last one counts, and the plan must show the greater access.
  const present = compact([...hosts, ...hosts.filter((host) => host?.sudo)])
  return [...new Map(present.map((host) => [`${host.destination} ${host.port}`, host])).values()]
}
