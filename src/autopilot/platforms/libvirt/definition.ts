import {posix} from 'node:path'
import type {Element} from '@xmldom/xmldom'
import {compact} from '../../../domain/compact.js'
import type {Component} from '../../core/settings/component.js'
import {HOST_DEVICE_PREFIX} from '../../core/settings/stored-messages.js'
import {append, attribute, find, findAll, removeAll, textAt} from './xml.js'

// Reads and edits the XML definition of a libvirt VM, which libvirt calls a domain
// (https://libvirt.org/formatdomain.html).

export const CONFIG_FOLDER = '/etc/libvirt/qemu'
/**
 * The folders in which the TPM emulator swtpm stores its state, with a subfolder per VM UUID. The first folder is
 * specific to Unraid, which keeps /var/lib in memory.
 */
export const TPM_FOLDERS = [`${CONFIG_FOLDER}/swtpm/tpm-states`, '/var/lib/libvirt/swtpm'] as const
/** Unraid's share for VMs, with one folder per VM. */
export const UNRAID_DOMAINS = '/mnt/user/domains'
const NVRAM_FOLDER = '/var/lib/libvirt/qemu/nvram'
export const AGENT_CHANNEL = 'org.qemu.guest_agent.0'

export interface Image {
  readonly path: string
  /** The image format as QEMU names it: `raw`, `qcow2` and so on. */
  readonly format: string
}

export interface DomainDisk {
  readonly element: Element
  /** The device name in the guest, such as `vda`. */
  readonly target: string
  /** The disk's active image, followed by its backing images. Empty if the disk is not stored in a file. */
  readonly images: readonly Image[]
  /**
   * True if libvirt's list of the disk's backing images may be incomplete, so the last image could have a backing file
   * of its own.
   */
  readonly isOpenEnded: boolean
  readonly isReadOnly: boolean
}

/** A disk, device or shared folder of the VM that is not in the backup. */
export interface LeftOut extends Component {
  readonly leftOut: string
}

/**
 * Returns the path under which a backup stores a VM's XML definition. The name does not end in `.xml`, so libvirt
 * ignores the file.
 */
export function definitionFile(domain: string): string {
  return `${CONFIG_FOLDER}/${domain}.homelab`
}

/** Returns all disks except CD-ROM and floppy drives. */
export function disksOf(domain: Element): DomainDisk[] {
  return findAll(domain, 'devices/disk')
    .filter((element) => !isRemovable(element))
    .map((element) => readDisk(element))
}

/** Returns the `<disk>` and `<backingStore>` elements that refer to a volume in a storage pool. */
export function volumeLayersOf(domain: Element): Element[] {
  return disksOf(domain)
    .flatMap(({element}) => [element, ...element.getElementsByTagName('backingStore')])
    .filter((layer) => attribute(layer, 'type') === 'volume' && find(layer, 'source') !== undefined)
}

export function isRemovable(disk: Element): boolean {
  return ['cdrom', 'floppy'].includes(attribute(disk, 'device') ?? 'disk')
}

function readDisk(element: Element): DomainDisk {
  const images: Image[] = []
  let layer: Element | undefined = element
  let format = attribute(find(element, 'driver'), 'type')
  while (layer !== undefined && (attribute(layer, 'type') ?? 'file') === 'file') {
    const path = attribute(find(layer, 'source'), 'file')
    if (path === undefined) break

    images.push({path: posix.resolve('/', path), format: format ?? 'raw'})
    layer = find(layer, 'backingStore')
    format = attribute(find(layer, 'format'), 'type')
  }

  return {
    element,
    target: attribute(find(element, 'target'), 'dev') ?? '',
    // If a disk's base image is on a block device or a server, skip the images on top of it too. They are useless
    // without the base.
    images: find(layer, 'source') === undefined ? images : [],
    isOpenEnded: layer === undefined,
    isReadOnly: find(element, 'readonly') !== undefined,
  }
}

/**
 * Writes a disk's full chain of image files into its XML element. This stops libvirt from following the backing file
 * paths stored inside the images.
 */
export function setImages(disk: Element, images: readonly Image[]): void {
  const driver = find(disk, 'driver') ?? append(disk, 'driver', {name: 'qemu'})
  removeAll(disk, 'backingStore')
  let layer = disk
  for (const {format, path} of images) {
    layer.setAttribute('type', 'file')
    ;(layer === disk ? driver : append(layer, 'format')).setAttribute('type', format)
    ;(find(layer, 'source') ?? append(layer, 'source')).setAttribute('file', path)
    layer = append(layer, 'backingStore')
  }
}

/** Returns the path and format of the file that stores a VM's UEFI variables. */
export function nvramOf(domain: Element): Image | undefined {
  const nvram = find(domain, 'os/nvram')
  const path = attribute(find(nvram, 'source'), 'file') ?? (textAt(domain, 'os/nvram').trim() || defaultNvramOf(domain))
  return path === '' ? undefined : {path: posix.resolve('/', path), format: attribute(nvram, 'format') ?? 'raw'}
}

/**
 * Returns the default path of a VM's UEFI variables file, or an empty string if the default does not apply. Older
 * libvirt versions can omit this path from a stopped VM's XML.
 */
function defaultNvramOf(domain: Element): string {
  const isUefi = attribute(find(domain, 'os'), 'firmware') === 'efi'
  const isStateless = attribute(find(domain, 'os/loader'), 'stateless') === 'yes'
  if (!isUefi || isStateless || find(domain, 'os/nvram/source') !== undefined) return ''
  return `${NVRAM_FOLDER}/${textAt(domain, 'name')}_VARS.fd`
}

/** Returns the `<backend>` element of the VM's emulated TPM, if it has one. */
export function emulatedTpmOf(domain: Element): Element | undefined {
  return findAll(domain, 'devices/tpm/backend').find((backend) => attribute(backend, 'type') === 'emulator')
}

/** Returns the paths at which the state of the emulated TPM may be, the most likely one first. */
export function tpmCandidates(domain: Element): string[] {
  const backend = emulatedTpmOf(domain)
  if (backend === undefined) return []

  const source = attribute(find(backend, 'source'), 'path')
  if (source !== undefined) return [posix.resolve('/', source)]
  return TPM_FOLDERS.map((folder) => posix.join(folder, textAt(domain, 'uuid')))
}

export function hasAgentChannel(domain: Element): boolean {
  return findAll(domain, 'devices/channel/target').some((target) => attribute(target, 'name') === AGENT_CHANNEL)
}

export function isEncrypted({element}: DomainDisk): boolean {
  return element.getElementsByTagName('encryption').length > 0
}

/** Returns the VM's resources that a file backup cannot contain, such as block devices and passed-through hardware. */
export function leftOutOf(domain: Element): LeftOut[] {
  const disks = disksOf(domain).flatMap((disk) => leftOutOfDisk(disk))
  const tpms = findAll(domain, 'devices/tpm/backend').flatMap((backend) => leftOutOfTpm(backend))
  const hostFolderOf = (share: Element): string => attribute(find(share, 'source'), 'dir') ?? 'a folder'
  const shares = findAll(domain, 'devices/filesystem').map((share): LeftOut => ({
    name: `shared folder ${attribute(find(share, 'target'), 'dir')}`,
    leftOut: `the shared files are in ${hostFolderOf(share)} on the host`,
    remedy: 'back up that folder as a service of type generic',
  }))
  const devices = findAll(domain, 'devices/hostdev').map((device): LeftOut => ({
    name: HOST_DEVICE_PREFIX + hostDeviceName(device),
    leftOut: 'the device is passed through from the host',
  }))
  const bootFiles = ['kernel', 'initrd'].filter((name) => textAt(domain, `os/${name}`) !== '')
  const boot = bootFiles.map((name): LeftOut => ({
    name,
    leftOut: `the file ${textAt(domain, `os/${name}`)} is on the host, outside the VM's disks`,
  }))
  const memory = findAll(domain, 'devices/memory/source/path').map((path): LeftOut => ({
    name: `memory device ${path.textContent}`,
    leftOut: 'persistent memory is not supported',
  }))
  const hasRemoteNvram = find(domain, 'os/nvram/source') !== undefined && nvramOf(domain) === undefined
  const nvram = hasRemoteNvram
    ? [{name: 'UEFI variables', leftOut: 'the NVRAM of the VM is not stored in a local file'}]
    : []
  return [...disks, ...tpms, ...nvram, ...memory, ...shares, ...devices, ...boot]
}

function leftOutOfDisk(disk: DomainDisk): LeftOut[] {
  const {element, images, target} = disk
  if (images.length > 0) return isEncrypted(disk) ? [missingKey(`disk ${target}`)] : []

  const type = attribute(element, 'type')
  const leftOut =
    type === 'file' ? 'the disk has a backing image that is not a file' : `this is a ${type} disk, not an image file`
  return [{name: `disk ${target}`, leftOut, remedy: 'back up the disk contents from inside the VM'}]
}

function leftOutOfTpm(backend: Element): LeftOut[] {
  const type = attribute(backend, 'type')
  if (type === 'emulator') return find(backend, 'encryption') === undefined ? [] : [missingKey('the TPM state')]
  return [{name: 'TPM', leftOut: `libvirt does not store the state of a TPM of type ${type}`}]
}

function missingKey(owner: string): LeftOut {
  return {
    name: `key of ${owner}`,
    leftOut: 'libvirt keeps the encryption key in its own secret store',
    remedy: 'print the key with virsh secret-get-value, and keep it in a safe place',
  }
}

/**
 * Returns a name for a passed-through device. Vendor and product IDs are preferred to the address, because a USB device
 * gets a new address when it is plugged in again.
 */
function hostDeviceName(device: Element): string {
  const ids = compact(['source/vendor', 'source/product'].map((path) => attribute(find(device, path), 'id')))
  const address = [...(find(device, 'source/address')?.attributes ?? [])].map(({value}) => value)
  return `${attribute(device, 'type')} ${(ids.length > 0 ? ids : address).join(':').replaceAll('0x', '')}`.trim()
}
