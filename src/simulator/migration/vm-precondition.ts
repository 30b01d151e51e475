import {isAtLeast} from '../../schema/release.js'
import {checkLock} from '../guest/guests.js'
import type {Call} from '../kernel/call.js'
import type {Json} from '../kernel/pve-error.js'
import type {GuestRecord} from '../kernel/state.js'
import type {World} from '../kernel/world.js'
import {parseProperties} from '../qemu/config/property-string.js'
import {drivesOf, isCdrom, isCloudInit, parseDrive, unusedOf} from '../qemu/disk/drives.js'
import {loadVm} from '../qemu/vm.js'
import {splitVolid} from '../storage/volume-name.js'
import {findVolume} from '../storage/volumes.js'
import {parseDiskSize} from '../views/disks.js'
import {isEnabledOn, isShared} from '../views/node-figures.js'

/** Options of a VM that need hardware of this node. */
export function localResources({config}: GuestRecord): readonly string[] {
  return Object.entries(config)
    .filter(([key, value]) => isLocalDevice(key, String(value)))
    .map(([key]) => key)
    .sort()
}

function isLocalDevice(key: string, value: string): boolean {
  if (key === 'ivshmem' || /^parallel\d+$/.test(key)) return true
  if (/^serial\d+$/.test(key)) return value !== 'socket'
  if (!/^(?:hostpci|usb)\d+$/.test(key)) return false

  const {head, properties} = parseProperties(value, ['host'])
  return !/^spice$/i.test(head ?? '') && !properties.has('mapping')
}

function mappedResources({config}: GuestRecord): readonly (readonly [string, string])[] {
  return Object.entries(config).flatMap(([key, value]) => {
    const mapping = mappingName(key, String(value))
    return mapping === undefined ? [] : [[key, mapping] as const]
  })
}

function mappingName(key: string, value: string): string | undefined {
  if (/^(?:hostpci|usb)\d+$/.test(key)) return parseProperties(value, ['host']).properties.get('mapping')
  if (/^virtiofs\d+$/.test(key)) return parseProperties(value, ['dirid']).head
  return undefined
}

function mappingKind(key: string): string {
  if (key.startsWith('hostpci')) return 'pci'
  return key.startsWith('usb') ? 'usb' : 'dir'
}

/** Options with a resource mapping that has no device on a node. */
export function missingMappings(world: World, guest: GuestRecord, node: string): readonly string[] {
  return mappedResources(guest).flatMap(([key, id]) => {
    const kind = mappingKind(key)
    const map = world.store.of('mappings').get(`${kind}/${id}`)?.['map']
    return [map].flat().some((entry) => String(entry).split(',').includes(`node=${node}`)) ? [] : [key]
  })
}

/** `GET …/migrate`: nodes that a VM can be migrated to, and what prevents others (docs/proxmox/cluster.md, "Migrating a VM"). */
export function vmPrecondition(call: Call): Json {
  const {world, node, vmid} = call
  world.checkQuorum(node)
  const guest = loadVm(world, node, vmid)
  checkLock(guest)
  const allowed: string[] = []
  const nodes: {[node: string]: Json} = {}
  for (const member of world.members()) {
    if (member.node === node) continue

    const missing = unavailableStorages(world, guest, member.node)
    const unmapped = missingMappings(world, guest, member.node)
    nodes[member.node] = {
      ...(missing.length > 0 && {unavailable_storages: missing}),
      ...(unmapped.length > 0 && {'unavailable-resources': unmapped}),
    }
    if (missing.length + unmapped.length === 0) allowed.push(member.node)
  }

  const mapped = mappedResources(guest)
  return {
    running: guest.run ? 1 : 0,
    allowed_nodes: allowed,
    // like the real server, this also lists allowed nodes
    not_allowed_nodes: nodes,
    local_disks: localDisks(world, guest),
    // like the real server, this lists shared folders, although they do not prevent an offline migration
    local_resources: [
      ...localResources(guest),
      ...mapped.map(([key]) => key).filter((key) => key.startsWith('virtiofs')),
    ],
    'mapped-resources': mapped.map(([key]) => key),
    'mapped-resource-info': Object.fromEntries(mapped.map(([key, name]) => [key, {name}])),
    ...(isAtLeast(world.release, '9.2') && {
      'has-dbus-vmstate': 1,
      ...(world.store.of('haResources').has(`vm:${vmid}`) && {'dependent-ha-resources': []}),
    }),
  }
}

function unavailableStorages(world: World, {config}: GuestRecord, node: string): readonly string[] {
  const missing = new Set<string>()
  for (const [, drive] of drivesOf(config)) {
    const id = splitVolid(drive.file)?.storage
    const storage = id === undefined ? undefined : world.store.of('storages').get(id)
    if (storage && !isEnabledOn(storage, node)) missing.add(storage.storage)
  }

  return [...missing]
}

function localDisks(world: World, {config, node}: GuestRecord): readonly Json[] {
  const isLocal = (file: string): boolean => {
    const storage = world.store.of('storages').get(splitVolid(file)?.storage ?? '')
    return storage !== undefined && !isShared(storage)
  }

  const flags = {
    is_vmstate: 0,
    is_tpmstate: 0,
    shared: 0,
    cdrom: 0,
    replicate: 1,
    ...(isAtLeast(world.release, '9.2') && {is_cloudinit: 0}),
  }
  const unused = unusedOf(config)
    .filter(([, file]) => isLocal(file))
    .map(([, volid]) => ({...flags, volid, is_unused: 1, is_attached: 0}))
  const state = config['vmstate']
  const states =
    state !== undefined && isLocal(String(state))
      ? [
          {
            ...flags,
            volid: parseDrive(state).file,
            is_vmstate: 1,
            is_unused: 0,
            is_attached: 0,
            size: findVolume(world, String(state), node)?.size ?? 0,
          },
        ]
      : []
  const attached = drivesOf(config)
    .filter(([, drive]) => isLocal(drive.file))
    .map(([key, drive]) => {
      const size = parseDiskSize(drive.properties.get('size') ?? '')
      return {
        ...flags,
        volid: drive.file,
        drivename: key,
        is_unused: 0,
        is_attached: 1,
        cdrom: isCdrom(drive) ? 1 : 0,
        ...(isAtLeast(world.release, '9.2') && {is_cloudinit: isCloudInit(drive) ? 1 : 0}),
        is_tpmstate: key === 'tpmstate0' ? 1 : 0,
        replicate: drive.properties.get('replicate') === '0' ? 0 : 1,
        ...(size !== undefined && {size}),
      }
    })
  return [...attached, ...unused, ...states]
}
