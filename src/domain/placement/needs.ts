import type {DiskSpec} from '../device/disk-spec.js'
import {readDisk, parseStorageId} from '../device/disks.js'
import {dictionary} from '../dictionary.js'
import {isDiskKey} from '../guest-config/keys.js'
import type {GuestType} from '../guest.js'
import {parsePropertyString} from '../text/property-string.js'
import type {DeviceNeed, DiskNeed, GuestNeeds} from './facts.js'
import type {VolumeSpaceNeed, StorageNeed} from './new-guest.js'

const DEVICE_KEY = /^(hostpci|usb|virtiofs)\d+$/
const KINDS = {hostpci: 'pci', usb: 'usb', virtiofs: 'dir'} as const
const DRIVE_KINDS = dictionary<DiskNeed['kind']>({cdrom: 'cdrom', cloudinit: 'generated'})

/**
 * What a guest's configuration needs from its node. Devices of a resource mapping can be on other nodes too; devices,
 * ports and directories of the node itself prevent a migration (docs/proxmox/cluster.md, "Migrating a VM").
 * @param config the configuration as the API gives it
 * @param liveMappings mappings whose devices may be moved while the guest runs, as `pci:gpu`
 */
export function guestNeeds(
  type: GuestType,
  config: Readonly<Record<string, unknown>>,
  liveMappings: ReadonlySet<string> = new Set(),
): GuestNeeds {
  const disks: DiskNeed[] = []
  const bridges = new Set<string>()
  const devices: DeviceNeed[] = []
  const pins: string[] = []
  for (const key of Object.keys(config).sort()) {
    const value = String(config[key] ?? '')
    if (isDiskKey(type, key)) {
      readVolume(type, key, value, disks, pins)
    } else if (/^net\d+$/.test(key)) {
      const bridge = parsePropertyString(value).get('bridge')
      if (bridge !== undefined) bridges.add(bridge)
    } else if (type === 'qemu') {
      readDevice(key, value, liveMappings, devices, pins)
    } else if (/^dev\d+$/.test(key)) {
      pins.push(`${key} is a device of its node`)
    }
  }

  const hook = config['hookscript'] === undefined ? [] : [String(config['hookscript'])]
  const snippets = [...parsePropertyString(String(config['cicustom'] ?? '')).values(), ...hook]
  const snapshots = config['parent'] !== undefined && {snapshots: true as const}
  return {disks, bridges: [...bridges], devices, ...snapshots, ...(snippets.length > 0 && {snippets}), pins}
}

function readVolume(type: GuestType, key: string, value: string, disks: DiskNeed[], pins: string[]): void {
  const {format, kind, options, sizeBytes, storage, volume} = readDisk(type, key, value)
  if (storage === undefined) {
    // Shared directories and empty drives do not tie a guest to its node.
    if (kind === 'bind' && options['shared'] !== true) pins.push(`${key} is ${volume} on its node`)
    else if (volume.startsWith('/') && kind !== 'bind') pins.push(`${key} is ${volume} on its node`)
    else if (kind === 'cdrom' && volume === 'cdrom') pins.push(`${key} is the physical CD/DVD drive of its node`)
    return
  }

  disks.push({
    key,
    storage,
    kind: DRIVE_KINDS[kind] ?? 'disk',
    ...(format !== undefined && {format}),
    ...(options['replicate'] === false && {skipsReplication: true as const}),
    ...(sizeBytes !== undefined && {bytes: sizeBytes}),
  })
}

function readDevice(
  key: string,
  value: string,
  live: ReadonlySet<string>,
  devices: DeviceNeed[],
  pins: string[],
): void {
  if (/^(?:serial|parallel)\d+$/.test(key)) {
    if (value.startsWith('/dev/')) pins.push(`${key} is ${value} of its node`)
    return
  }

  const name = DEVICE_KEY.exec(key)?.[1] as keyof typeof KINDS | undefined
  if (name === undefined) return

  const kind = KINDS[name]
  const parts = parsePropertyString(value, {defaultKey: kind === 'dir' ? 'dirid' : 'host'})
  const mapping = parts.get(kind === 'dir' ? 'dirid' : 'mapping')
  if (mapping !== undefined) devices.push({key, kind, mapping, live: live.has(`${kind}:${mapping}`)})
  else if (!/^spice$/i.test(parts.get('host') ?? '')) pins.push(`${key} is a device of its node`)
}

/** How the disks of a template are copied to a clone. */
interface DiskCopies {
  /** True for a linked clone, which only needs space for what a disk grows by. */
  readonly linked: boolean
  /** Storage of the copied disks; undefined: that of the originals. */
  readonly storage?: string | undefined
  /** The disk that gets a new size. */
  readonly grown?: {readonly key: string; readonly bytes: number}
}

/** The new volumes of a clone. */
export function cloneNeeds(
  type: GuestType,
  config: Readonly<Record<string, unknown>>,
  {grown, linked, storage}: DiskCopies,
): VolumeSpaceNeed[] {
  return guestNeeds(type, config)
    .disks.filter(({key, kind}) => kind === 'disk' && !key.startsWith('unused'))
    .map(({bytes = 0, key, storage: own}) => {
      const size = key === grown?.key ? Math.max(bytes, grown.bytes) : bytes
      if (linked) return {storage: own, bytes: size - bytes, writtenBytes: 0}
      return {
        storage: storage ?? own,
        bytes: size,
        writtenBytes: bytes,
        content: type === 'qemu' ? 'images' : 'rootdir',
      }
    })
}

/**
 * Space that disks need on their storages.
 * @param fallback storage of disks that name none; without it, these are ignored
 */
export function namedNeeds(
  disks: readonly DiskSpec[],
  content: 'images' | 'rootdir',
  fallback?: string,
): StorageNeed[] {
  return disks.flatMap(({source, storage = fallback}): StorageNeed[] => {
    if (source.kind === 'volume') {
      const holder = parseStorageId(source.volume)
      return holder === undefined ? [] : [{storage: holder, content: /:iso\//.test(source.volume) ? 'iso' : content}]
    }

    if (storage === undefined) return []
    return [{storage, content, ...(source.kind === 'new' && {bytes: source.sizeBytes})}]
  })
}
