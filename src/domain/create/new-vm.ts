import {err, ok, type Result} from 'neverthrow'
import {compact} from '../compact.js'
import type {DiskSpec} from '../device/disk-spec.js'
import {bootDisk} from '../device/disks.js'
import {DEFAULT_BRIDGE, type NetSpec} from '../device/net-spec.js'
import {bootOrder, cdromSlot, cloudInitSlot, placeDisks, placeNets} from '../device/slots.js'
import {fail, type Failure} from '../failure.js'
import {cloudInitDrive} from '../guest-config/cloud-init.js'
import type {GuestOptions} from '../guest-config/options.js'
import type {StorageNeed} from '../placement/new-guest.js'
import {formatPropertyString} from '../text/property-string.js'
import {MIB} from '../units.js'
import type {CreationDefaults} from './defaults.js'
import {plainOptions} from './memory.js'
import {
  DEFAULT_CORES,
  DEFAULT_CPU,
  DEFAULT_MACHINE,
  DEFAULT_OS,
  DEFAULT_SCSI_CONTROLLER,
  hardwareDefaults,
  type VmHardware,
} from './vm-hardware.js'

/** Size reserved for a TPM state, an EFI disk or a cloud-init drive. Proxmox VE decides the real size, a few MiB at most. */
const SMALL_BYTES = 4 * MIB

/** What to install or start the VM from, with volume ids. */
export type NewVmSource =
  | {readonly kind: 'empty'}
  | {readonly kind: 'image'; readonly from: string}
  | {readonly kind: 'iso'; readonly volume: string}

/** Everything that determines a new VM (not a clone) on a certain node. */
export interface NewVmInput {
  readonly name: string
  readonly source: NewVmSource
  readonly hardware: VmHardware
  readonly creation: CreationDefaults
  /** Cloud-init options such as `ciuser` and `ipconfig0`, with the password. If empty, the VM gets no cloud-init drive. */
  readonly cloudInit: GuestOptions
  /** Storage of volumes whose spec names none; empty if `needsStorage` is false. */
  readonly storage: string
  /** The VM's SMBIOS UUID, which distinguishes the new VM from another VM with the same name. */
  readonly uuid: string
  /** True if the release supports the default CPU type. */
  readonly knowsCpu: boolean
}

type StorageQuestion = Pick<NewVmInput, 'cloudInit' | 'creation' | 'hardware' | 'source'>

/** The disks of the VM, with the requested format. */
function plannedDisks(vm: StorageQuestion): DiskSpec[] {
  const {diskFormat} = vm.hardware
  return requestedDisks(vm).map((disk) =>
    diskFormat === undefined || disk.source.kind === 'volume'
      ? disk
      : {...disk, options: new Map([['format', diskFormat], ...disk.options])},
  )
}

/** The requested disks in their order, or the default disk. */
function requestedDisks({creation, hardware, source}: StorageQuestion): DiskSpec[] {
  const {disks, diskless} = hardware
  const usual = new Map([
    ['discard', 'on'],
    ['ssd', '1'],
    ...(hardwareDefaults(hardware).bus === 'scsi' &&
    (hardware.options['scsihw'] ?? DEFAULT_SCSI_CONTROLLER) === DEFAULT_SCSI_CONTROLLER
      ? ([['iothread', '1']] as const)
      : []),
  ])
  if (source.kind === 'image') {
    return [{source: {kind: 'import', from: source.from}, options: usual, ...hardware.imageDisk}, ...disks]
  }

  if (disks.length > 0 || diskless === true) return [...disks]
  return [
    {source: {kind: 'new', sizeBytes: creation.diskBytes ?? hardwareDefaults(hardware).diskBytes}, options: usual},
  ]
}

function chooseFirmware(hardware: VmHardware): {readonly uefi: boolean; readonly tpm: boolean} {
  const osDefaults = hardwareDefaults(hardware)
  return {uefi: (hardware.firmware ?? osDefaults.firmware) === 'uefi', tpm: hardware.tpm ?? osDefaults.tpm}
}

/** The requested NICs, or the default one. */
function plannedNics({
  hardware: {firstNic = new Map(), nets, netless},
}: Pick<NewVmInput, 'hardware'>): readonly NetSpec[] {
  const [first = [], ...others] = nets
  return netless === true ? [] : [new Map([...first, ...firstNic]), ...others]
}

/** The bridges of the VM's NICs. */
export function newVmBridges(vm: Pick<NewVmInput, 'creation' | 'hardware'>): string[] {
  return plannedNics(vm).map((net) => net.get('bridge') ?? vm.creation.bridge ?? DEFAULT_BRIDGE)
}

/** True if the storage of a new volume is not known yet. */
export function needsStorage(vm: StorageQuestion): boolean {
  const {tpm, uefi} = chooseFirmware(vm.hardware)
  return (
    uefi ||
    tpm ||
    Object.keys(vm.cloudInit).length > 0 ||
    plannedDisks(vm).some(({source, storage}) => source.kind !== 'volume' && storage === undefined)
  )
}

/**
 * The space that the VM needs on each storage of its node.
 * @param vm with the sizes of copied volumes, as far as they are known
 */
export function storageNeeds(
  vm: Pick<NewVmInput, 'storage'> & StorageQuestion & {readonly sizes: ReadonlyMap<string, number>},
): StorageNeed[] {
  const {tpm, uefi} = chooseFirmware(vm.hardware)
  const small = Number(uefi) + Number(tpm) + Number(Object.keys(vm.cloudInit).length > 0)
  const needs = plannedDisks(vm).flatMap(({source, storage = vm.storage}, index): StorageNeed[] => {
    if (source.kind === 'volume') return [storageNeedFor(source.volume)]
    if (source.kind === 'new') return [{storage, content: 'images', bytes: source.sizeBytes}]

    const grown = vm.source.kind === 'image' && index === 0 ? vm.creation.diskBytes : undefined
    const bytes = Math.max(vm.sizes.get(source.from) ?? 0, grown ?? 0)
    return [{storage, content: 'images', bytes}, ...(source.from.startsWith('/') ? [] : [storageNeedFor(source.from)])]
  })
  return [
    ...needs,
    ...(vm.source.kind === 'iso' ? [storageNeedFor(vm.source.volume)] : []),
    ...(small > 0 ? [{storage: vm.storage, content: 'images' as const, bytes: small * SMALL_BYTES}] : []),
  ]
}

function storageNeedFor(volume: string): StorageNeed {
  const [storage = '', name = ''] = volume.split(':')
  if (name.startsWith('iso/')) return {storage, content: 'iso'}
  if (name.startsWith('import/')) return {storage, content: 'import'}
  return {storage, content: 'images'}
}

/**
 * All parameters of `POST /nodes/{node}/qemu` except the VMID (docs/proxmox/guests.md, "Creating a VM").
 * @returns a `usage` failure if a device has no free slot, or the boot order contains a device that does not exist
 */
export function newVmOptions(vm: NewVmInput): Result<GuestOptions, Failure> {
  const {cloudInit, creation, hardware, name, source, storage} = vm
  const osDefaults = hardwareDefaults(hardware)
  const {tpm, uefi} = chooseFirmware(hardware)
  const isWindows = String(hardware.options['ostype']).startsWith('w')
  const keys = new Set(Object.keys(hardware.options))
  const devices: Record<string, string> = {}
  const add = (more: Readonly<Record<string, string>>): void => {
    Object.assign(devices, more)
    for (const key of Object.keys(more)) keys.add(key)
  }

  const disks = placeDisks(plannedDisks(vm), keys, osDefaults.bus, storage)
  if (disks.isErr()) return err(disks.error)

  add(Object.fromEntries(disks.value))
  const installers = source.kind === 'iso' ? [source.volume, hardware.drivers] : []
  for (const volume of [...installers, ...(hardware.cdroms ?? [])]) {
    if (volume === undefined) continue

    const slot = cdromSlot(keys)
    if (slot.isErr()) return err(slot.error)

    add({[slot.value]: `${volume},media=cdrom`})
  }

  const cdrom = Object.keys(devices).find((key) => devices[key]?.endsWith(',media=cdrom'))
  const hasDrive = hardware.hasCloudInitDrive ?? cloudInitDrive(hardware.options) !== undefined
  if (Object.keys(cloudInit).length > 0 && !hasDrive) {
    const slot = cloudInitSlot({...withDefaults(vm), ...devices})
    if (slot.isErr()) return err(slot.error)

    add({[slot.value]: `${storage}:cloudinit`})
  }

  const placed = placeNets(plannedNics(vm), keys, {bridge: creation.bridge ?? DEFAULT_BRIDGE, model: osDefaults.nic})
  if (placed.isErr()) return err(placed.error)

  add(Object.fromEntries(placed.value))

  const first = {disk: disks.value[0]?.[0] ?? bootDisk(hardware.options), cdrom, net: placed.value[0]?.[0]}
  const desired = hardware.boot ?? ('boot' in hardware.options ? [] : defaultBootOrder(source, first))
  const boot = desired.length === 0 ? ok(undefined) : bootOrder(desired, keys, first)
  return boot.map((order) => ({
    name,
    ...plainOptions(withDefaults(vm), {
      ...creation,
      cores: creation.cores ?? DEFAULT_CORES,
      memoryBytes: creation.memoryBytes ?? osDefaults.memoryBytes,
    }),
    ...devices,
    ...(uefi && {bios: 'ovmf'}),
    ...(uefi &&
      !keys.has('efidisk0') && {
        efidisk0: formatPropertyString([
          ['', `${storage}:1`],
          ['efitype', '4m'],
          ['pre-enrolled-keys', hardware.secureBoot ?? isWindows],
        ]),
      }),
    ...(tpm && !keys.has('tpmstate0') && {tpmstate0: `${storage}:1,version=v2.0`}),
    ...(order !== undefined && {boot: order}),
    ...cloudInit,
    ...(creation.pool !== undefined && {pool: creation.pool}),
    ...(!keys.has('smbios1') && {smbios1: `uuid=${vm.uuid}`}),
  }))
}

/** The default boot order: the disk, then the ISO image, or the network for a VM without an installation medium. */
function defaultBootOrder(source: NewVmSource, {cdrom, disk, net}: Record<string, string | undefined>): string[] {
  return compact([disk, source.kind === 'iso' && cdrom, source.kind === 'empty' && net])
}

/** Combines the requested options with the defaults of a new VM. Cloud images expect a serial console. */
function withDefaults({hardware, knowsCpu, source}: NewVmInput): GuestOptions {
  const isImage = source.kind === 'image'
  const serial = hardware.serial ?? (isImage && hardwareDefaults(hardware).nic === 'virtio')
  return {
    ostype: DEFAULT_OS,
    machine: DEFAULT_MACHINE,
    scsihw: DEFAULT_SCSI_CONTROLLER,
    ...(knowsCpu && {cpu: DEFAULT_CPU.type}),
    ...(serial && {serial0: 'socket'}),
    ...(isImage && serial && {vga: 'serial0'}),
    ...hardware.options,
  }
}

/** Fails with `usage` for disk options that contradict each other or `--image`. */
export function checkNewVm(vm: StorageQuestion, requested: CreationDefaults): Result<void, Failure> {
  if (requested.diskBytes !== undefined && vm.source.kind !== 'image' && vm.hardware.disks.length > 0) {
    return fail('usage', 'cannot combine --disk-size with --disk', {
      hint: 'Add the size to --disk: local-lvm:40GiB',
      details: {field: 'disk-size'},
    })
  }

  if (vm.hardware.diskless === true && vm.source.kind === 'image') {
    return fail('usage', 'cannot combine --disk none with --image', {
      hint: 'Leave --disk none out',
      details: {field: 'disk'},
    })
  }

  return ok(undefined)
}
