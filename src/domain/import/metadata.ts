import {err, ok, Result} from 'neverthrow'
import {OS_TYPES, SCSI_CONTROLLERS} from '../create/vm-hardware.js'
import {BUS_SLOTS} from '../device/disk-spec.js'
import {isNicAddress, NIC_MODELS} from '../device/net-spec.js'
import {fail, failure, type Failure} from '../failure.js'
import {homelab, prose} from '../text/advice.js'
import {naturalOrder} from '../text/natural-order.js'
import type {ImportSource} from './source.js'

export interface ImporterWarning {
  readonly type: string
  /** The option or device that the warning is about. */
  readonly key?: string
  readonly value?: string
}

/** The unchecked description of a VM. The author of its `.vmx` or `.ovf` file controls these values. */
export interface ImportMetadata {
  readonly options: ReadonlyMap<string, string>
  /** Without `volume` for an EFI disk. */
  readonly disks: readonly {readonly slot: string; readonly volume?: string; readonly sizeBytes?: number}[]
  readonly nics: readonly {readonly slot: string; readonly model?: string; readonly mac?: string}[]
  readonly warnings: readonly ImporterWarning[]
}

export interface SourceDisk {
  readonly slot: string
  readonly volume: string
  readonly sizeBytes?: number
}

export interface SourceNic {
  readonly slot: string
  readonly model: string
  readonly mac?: string
}

/** A VM to import. All values but `name`, `warnings` and `ignored` are safe to send to Proxmox VE. */
export interface SourceVm {
  /** Reduced to the characters of DNS names, but not necessarily valid. */
  readonly name: string | undefined
  /** Simple options and empty CD-ROM drives, by their names in the API. */
  readonly options: Readonly<Record<string, string>>
  readonly disks: readonly SourceDisk[]
  readonly nics: readonly SourceNic[]
  /** Slots of drives and NICs. */
  readonly bootOrder: readonly string[]
  readonly warnings: readonly ImporterWarning[]
  /** The settings that were left out, as `key=value`. */
  readonly ignored: readonly string[]
}

const COUNT = /^[1-9]\d{0,7}$/
const isOneOf = (values: readonly string[]) => (value: string) => values.includes(value)

/**
 * The only options that pass from a source to the new VM. Others could run programs on the node (`hookscript`, `args`), attach
 * its devices or the disks of other guests, or start the VM (`start`, `onboot`).
 */
const ALLOWED: readonly (readonly [isKey: (key: string) => boolean, isValue: (value: string) => boolean])[] = [
  [isOneOf(['cores', 'memory', 'sockets']), (value) => COUNT.test(value)],
  [isOneOf(['bios']), isOneOf(['ovmf', 'seabios'])],
  [isOneOf(['ostype']), isOneOf(OS_TYPES)],
  [isOneOf(['scsihw']), isOneOf(SCSI_CONTROLLERS)],
  [isOneOf(['smbios1']), (value) => /^uuid=[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}$/i.test(value)],
  [(key) => /^serial[0-3]$/.test(key), isOneOf(['socket'])],
  [isDriveSlot, isOneOf(['none,media=cdrom'])],
]

/**
 * Checks the description of a VM, and keeps only the values that are safe to send back. Fails with `refused` if a disk
 * or NIC cannot be imported, or if the importer has lost a disk.
 */
export function readSourceVm(source: ImportSource, metadata: ImportMetadata): Result<SourceVm, Failure> {
  const options: Record<string, string> = {}
  const ignored: string[] = []
  for (const [key, value] of metadata.options) {
    if (ALLOWED.some(([isKey, isValue]) => isKey(key) && isValue(value))) options[key] = value
    else if (key !== 'name' && key !== 'boot') ignored.push(`${key}=${value}`)
  }

  const listed = metadata.disks.filter(({slot, volume}) => slot !== 'efidisk0' || volume !== undefined)
  const order = /^order=(.+)$/.exec(metadata.options.get('boot') ?? '')?.[1]?.split(';') ?? []
  // An OVF slot does not include the controller, so one disk can replace another. Only the boot order still has both.
  const shared = listed.find(({slot}) => order.indexOf(slot) !== order.lastIndexOf(slot))
  if (shared !== undefined) {
    return err(cannotImport(source, `the importer puts two disks on ${shared.slot} and drops one`))
  }

  if (listed.length === 0) return err(cannotImport(source, 'the importer found none of its disks'))
  return Result.combine([
    Result.combine(bySlot(listed).map((disk) => readDisk(source, disk, options))),
    Result.combine(bySlot(metadata.nics).map((nic) => readNic(source, nic))),
  ]).map(([disks, nics]) => {
    const devices = [...disks, ...nics].map(({slot}) => slot).concat(Object.keys(options).filter(isDriveSlot))
    const bootOrder = [...new Set(order)].filter((slot) => devices.includes(slot))
    return {name: metadata.options.get('name'), options, disks, nics, bootOrder, warnings: metadata.warnings, ignored}
  })
}

/** Fails with `refused` while the original is powered on or suspended. Proxmox VE caches the state for up to 30 seconds. */
export function checkStopped(source: ImportSource, {warnings}: Pick<SourceVm, 'warnings'>): Result<void, Failure> {
  if (!warnings.some(({type}) => type === 'guest-is-running')) return ok(undefined)
  return fail('refused', `"${source.name}" is running or suspended on ${source.storage}`, {
    hint: 'Shut it down on the ESXi host. Proxmox VE notices that within 30 seconds',
    details: {reason: 'source-running', volume: source.volume},
  })
}

function readDisk(
  source: ImportSource,
  disk: ImportMetadata['disks'][number],
  options: SourceVm['options'],
): Result<SourceDisk, Failure> {
  const {slot, volume = ''} = disk
  if (!isDriveSlot(slot) || options[slot] !== undefined) {
    return err(cannotImport(source, `the disk slot "${slot}" is invalid or in use`))
  }

  const folder = {esxi: `${source.storage}:`, ova: `${source.volume}/`, ovf: `${source.storage}:import/`}[source.kind]
  if (!volume.startsWith(folder) || volume.split(/[:/]/).includes('..')) {
    return err(cannotImport(source, `its disk "${volume}" is outside of the source`))
  }

  // A comma would end `import-from` and start another option of the disk.
  if (/[,\p{Cc}]/u.test(volume)) {
    return err(cannotImport(source, `the path of its disk "${volume}" contains a comma or a control character`))
  }

  return ok({...disk, volume})
}

function readNic(source: ImportSource, {mac, model, slot}: ImportMetadata['nics'][number]): Result<SourceNic, Failure> {
  if (!/^net(?:[12]?\d|3[01])$/.test(slot)) return err(cannotImport(source, `the NIC slot "${slot}" is invalid`))
  if (mac !== undefined && !isNicAddress(mac)) {
    return err(cannotImport(source, `the MAC address "${mac}" of ${slot} is invalid`))
  }

  // The importer passes on models that only VMware has, such as `vlance`. Every OS has a driver for e1000.
  const known = NIC_MODELS.find((name) => name === model?.toLowerCase()) ?? 'e1000'
  return ok({slot, model: known, ...(mac !== undefined && {mac: mac.toUpperCase()})})
}

function isDriveSlot(key: string): boolean {
  const [, bus = '', index] = /^([a-z]+)(0|[1-9]\d?)$/.exec(key) ?? []
  return Number(index) < (BUS_SLOTS[bus] ?? 0)
}

function bySlot<T extends {readonly slot: string}>(devices: readonly T[]): T[] {
  return devices.toSorted((a, b) => naturalOrder(a.slot, b.slot))
}

function cannotImport({kind, name, volume}: ImportSource, reason: string): Failure {
  const firstDisk = kind === 'ova' ? `${volume}/DISK.vmdk` : 'VOLUME'
  return failure('refused', `cannot import "${name}": ${reason}`, {
    hint:
      kind === 'esxi'
        ? 'Correct the VM on the ESXi host. Its disks must be on a datastore of that host, and must not be encrypted or on vSAN'
        : prose`If you trust the file, import its disks one by one: ${homelab`proxmox vm create NAME --image ${firstDisk}`}, then ${homelab`proxmox vm disk import`}`,
    details: {reason: 'source-unusable', volume},
  })
}
