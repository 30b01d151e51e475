import {savedDisk} from '../../../../domain/backup/restore-plan.js'
import {parseStorageId} from '../../../../domain/device/disks.js'
import type {Values} from '../../../../domain/entry/kind.js'
import {isDiskKey} from '../../../../domain/guest-config/keys.js'
import type {GuestType} from '../../../../domain/guest.js'
import {parsePropertyString} from '../../../../domain/text/property-string.js'
import {savedSettingsOf, type SavedResource} from './saved.js'
import type {PathProbe, TargetNode} from './target.js'

/** The devices and resource mappings that are available to a recovered guest on its new node. */
export interface NodeDevices {
  readonly node: TargetNode
  /** The resource mappings of the new cluster, including those that the recovery creates. */
  readonly mappings: readonly SavedResource[]
  readonly pathExists: PathProbe
  hasVolume(volume: string): Promise<boolean>
}

/** A device, folder or file that a guest's configuration refers to, but that is missing on the new node. */
interface MissingResource {
  readonly reason: string
  /**
   * True if the recovery only warns about the missing device or file, instead of removing it from the guest's
   * configuration. An example is an unplugged USB device.
   */
  readonly isKept?: boolean
  /** True if the path may exist, but the node could not be asked. */
  readonly isUnchecked?: boolean
}

/** Matches the PCI classes that the node itself may depend on: storage controllers, network cards and bridges. */
const VITAL_PCI_CLASS = /^0x0[126]/

/**
 * Checks one line of a guest's saved configuration. Returns the device, folder or file that it needs and the new node
 * lacks, if any.
 */
export async function missingResourceOf(
  type: GuestType,
  key: string,
  value: string,
  host: NodeDevices,
): Promise<MissingResource | undefined> {
  const parts = parsePropertyString(value)
  const first = parts.get('') ?? parts.get('host') ?? parts.get('path') ?? parts.get('dirid') ?? ''
  if (/^hostpci\d+$/.test(key)) return missingPciDevice(first, parts.get('mapping'), host)
  if (/^usb\d+$/.test(key)) return missingUsbDevice(first, parts.get('mapping'), host)
  if (/^(dev|serial|parallel)\d+$/.test(key)) return first.startsWith('/') ? missingPath(first, host) : undefined
  if (/^virtiofs\d+$/.test(key)) {
    const path = entriesOf('directory-mapping', first, host)[0]?.get('path')
    return path === undefined
      ? {reason: `this node has no folder for the directory mapping ${first}`}
      : missingPath(path, host)
  }

  if (key === 'hookscript' || key === 'cicustom') return missingVolumes([...parts.values()], host)
  if (key === 'affinity' && Math.max(...value.split(/[,-]/).map(Number)) >= host.node.cpus) {
    return {reason: `the node has only ${host.node.cpus} CPUs`}
  }

  if (key === 'lxc.mount.entry') return missingRawMount(value, host)
  if (!isDiskKey(type, key) || key.startsWith('unused')) return undefined

  const {kind, storage, volume} = savedDisk(type, key, value)
  if (kind === 'cdrom' && isIsoVolume(volume)) return missingVolumes([volume], host)
  if (storage !== undefined || !volume.startsWith('/')) return undefined
  // Do not restore a passthrough disk that has an unstable name such as /dev/sdb. On new hardware, that name could be
  // the system disk.
  if (kind !== 'cdrom' && /^\/dev\/(?!disk\/by-(id|uuid|partuuid)\/)/.test(volume)) {
    return {reason: `the device name ${volume} may refer to a different disk on this node`}
  }

  return missingPath(volume, host)
}

const isIsoVolume = (volume: string): boolean => /^[^:/]+:iso\//.test(volume)

async function missingPath(path: string, {node, pathExists}: NodeDevices): Promise<MissingResource | undefined> {
  const exists = await pathExists(node.name, path)
  if (exists === true) return undefined
  if (exists === false) return {reason: `${path} does not exist`}
  return {reason: `${path} cannot be checked without SSH access to the node`, isUnchecked: true}
}

async function missingVolumes(volumes: readonly string[], host: NodeDevices): Promise<MissingResource | undefined> {
  for (const volume of volumes) {
    if (parseStorageId(volume) !== undefined && !(await host.hasVolume(volume))) {
      return {reason: `${volume} does not exist`}
    }
  }

  return undefined
}

async function missingRawMount(lines: string, {node, pathExists}: NodeDevices): Promise<MissingResource | undefined> {
  for (const line of lines.split('\n')) {
    const [source = ''] = line.split(/\s+/)
    if (source.startsWith('/') && (await pathExists(node.name, source)) === false) {
      return {reason: `${source} does not exist`, isKept: true}
    }
  }

  return undefined
}

function entriesOf(kind: string, name: string, {mappings, node}: NodeDevices): Map<string, string>[] {
  const entries = [savedSettingsOf(mappings, kind, name)?.['map'] ?? []].flat()
  return entries.map((entry) => parsePropertyString(entry)).filter((entry) => entry.get('node') === node.name)
}

/**
 * Returns the PCI devices at an address. An address without a function, such as `01:00`, matches all functions of the
 * device.
 */
function pciDevices(address: string, {node}: NodeDevices): Values[] {
  const full = /^[\da-f]{4}:/i.test(address) ? address : `0000:${address}`
  return node.pci.filter(({id}) => id === full || String(id).startsWith(`${full}.`))
}

const idOf = (vendor: unknown, product: unknown): string => `${String(vendor)}:${String(product)}`.replaceAll('0x', '')

function missingPciDevice(
  addresses: string,
  mapping: string | undefined,
  host: NodeDevices,
): MissingResource | undefined {
  if (mapping !== undefined) {
    const isPresent = entriesOf('pci-mapping', mapping, host).some((entry) => {
      const [address = ''] = entry.get('path')?.split(';') ?? []
      return pciDevices(address, host).some(({device, vendor}) => idOf(vendor, device) === entry.get('id'))
    })
    return isPresent ? undefined : {reason: `this node has no PCI device for the resource mapping ${mapping}`}
  }

  // A guest's saved configuration identifies a PCI device only by its address. On new hardware, that address might
  // belong to a device that the node itself needs, such as its disk controller. Do not pass such a device through.
  for (const address of addresses.split(';')) {
    const devices = pciDevices(address, host)
    if (devices.length === 0) return {reason: `the node has no PCI device ${address}`}
    if (devices.some((device) => VITAL_PCI_CLASS.test(String(device['class'])))) {
      return {reason: `the node may need the PCI device ${address} for its own disks or network`}
    }

    if (devices.some(({iommugroup}) => Number(iommugroup) < 0)) {
      return {reason: 'the IOMMU of the node is off, and PCI passthrough needs it'}
    }
  }

  return undefined
}

function missingUsbDevice(
  address: string,
  mapping: string | undefined,
  host: NodeDevices,
): MissingResource | undefined {
  const isPlugged = (name: string | undefined) =>
    host.node.usb.some(({busnum, prodid, usbpath, vendid}) =>
      [idOf(vendid, prodid), `${String(busnum)}-${String(usbpath)}`].includes(name?.toLowerCase() ?? ''),
    )
  if (mapping !== undefined) {
    const isPresent = entriesOf('usb-mapping', mapping, host).some((entry) => isPlugged(entry.get('id')))
    return isPresent ? undefined : {reason: `this node has no USB device for the resource mapping ${mapping}`}
  }

  // A missing USB device is harmless: QEMU starts without it, and attaches it when it is plugged in.
  if (address === 'spice' || isPlugged(address)) return undefined
  return {reason: `the USB device ${address} is not plugged in`, isKept: true}
}
