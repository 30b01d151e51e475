import {compact} from '../compact.js'
import {diskValue, type DiskSpec} from '../device/disk-spec.js'
import {DEFAULT_BRIDGE, netValue, type NetSpec} from '../device/net-spec.js'
import type {GuestOptions} from '../guest-config/options.js'
import {rootOptionsIn, type RootOptions} from '../guest-config/root-options.js'
import type {StorageNeed} from '../placement/new-guest.js'
import type {Secret} from '../text/secret.js'
import {MIB} from '../units.js'
import {isBindMount, type ContainerSetup} from './container-setup.js'
import type {CreationDefaults} from './defaults.js'
import {plainOptions} from './memory.js'

/** The defaults of Proxmox VE for a container. */
export const DEFAULT_CONTAINER_MEMORY_BYTES = 512 * MIB
/** The default disk size in Proxmox VE's wizard. The API's default of 4 GiB fills up after the first updates. */
export const DEFAULT_DISK_BYTES = 8 * 2 ** 30

/** Everything that determines a new container on a certain node. */
interface NewContainerInput {
  readonly name: string
  /** The template file. */
  readonly volume: string
  readonly setup: ContainerSetup
  readonly creation: CreationDefaults
  /** Storage of volumes whose spec names none. */
  readonly storage: string
  readonly password?: Secret
}

type Disks = Pick<NewContainerInput, 'creation' | 'setup'>

/** All disks to create, the root file system first. */
function plannedDisks({creation, setup}: Disks): readonly DiskSpec[] {
  const {mounts, rootDisk} = setup
  const sizeBytes = creation.diskBytes ?? DEFAULT_DISK_BYTES
  return [rootDisk ?? {source: {kind: 'new', sizeBytes}, options: new Map<string, string>()}, ...mounts]
}

/** True if the spec of a new volume names no storage. */
export function needsDefaultStorage(disks: Disks): boolean {
  return plannedDisks(disks).some((spec) => spec.source.kind === 'new' && spec.storage === undefined)
}

/** The space that the container needs on each storage. */
export function containerStorageNeeds({storage, ...disks}: Disks & {readonly storage: string}): StorageNeed[] {
  return plannedDisks(disks)
    .filter((spec) => !isBindMount(spec))
    .map((spec) => ({
      storage: spec.source.kind === 'volume' ? (spec.source.volume.split(':')[0] ?? '') : (spec.storage ?? storage),
      content: 'rootdir' as const,
      ...(spec.source.kind === 'new' && {bytes: spec.source.sizeBytes}),
    }))
}

/** Returns the NICs in the order net0, net1, …: the fully specified NICs, or a single NIC that uses DHCP by default. */
function plannedNics({creation, setup}: Disks): NetSpec[] {
  const {net, nets, netless} = setup
  if (netless === true) return []

  const silent = !net.has('ip') && !net.has('ip6')
  const all = nets.length > 0 ? nets : [new Map([...net, ...(silent ? [['ip', 'dhcp'] as const] : [])])]
  const bridge = creation.bridge ?? DEFAULT_BRIDGE
  return all.map((nic, index) => new Map([['name', `eth${index}`], ['bridge', bridge], ...nic]))
}

/** The bridges of the container's NICs. */
export function containerBridges(parts: Disks): string[] {
  return compact(plannedNics(parts).map((net) => net.get('bridge')))
}

/** All parameters of `POST /nodes/{node}/lxc` except the VMID (docs/proxmox/guests.md, "Creating a container"). */
export function newContainerOptions({
  creation,
  name,
  password,
  setup,
  storage,
  volume,
}: NewContainerInput): GuestOptions {
  const {features, nesting, privileged = false, sshKeys = []} = setup
  const all = [...((nesting ?? !privileged) ? ['nesting=1'] : []), ...features]
  const disks = plannedDisks({creation, setup}).map((spec, index) => [
    index === 0 ? 'rootfs' : (spec.slot ?? `mp${index - 1}`),
    diskValue(spec, storage),
  ])
  const nets = plannedNics({creation, setup}).map((net, index) => [
    net.get('slot') ?? `net${index}`,
    netValue(net, 'lxc'),
  ])
  return {
    ostemplate: volume,
    hostname: name,
    // The default has changed between releases, so it is always sent.
    unprivileged: !privileged,
    ...plainOptions(setup.options, {memoryBytes: DEFAULT_CONTAINER_MEMORY_BYTES, ...creation}),
    ...Object.fromEntries(disks),
    ...Object.fromEntries(nets),
    ...(all.length > 0 && {features: all.join(',')}),
    // As for VMs, `--set` overrides the defaults and a guest file.
    ...setup.options,
    ...(creation.pool !== undefined && {pool: creation.pool}),
    ...(sshKeys.length > 0 && {'ssh-public-keys': sshKeys.join('\n')}),
    ...(password !== undefined && {password}),
  }
}

/** The options of a new container that are reserved for root@pam. Defaults and machine classes have no part in them. */
export function containerRootOptions(setup: ContainerSetup): RootOptions {
  const options = newContainerOptions({setup, creation: {}, name: '', storage: '', volume: ''})
  return rootOptionsIn('lxc', options, {unprivileged: options['unprivileged']})
}
