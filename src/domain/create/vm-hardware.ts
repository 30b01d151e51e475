import {ok, type Result} from 'neverthrow'
import type {DiskSpec} from '../device/disk-spec.js'
import type {NetSpec} from '../device/net-spec.js'
import {dictionary} from '../dictionary.js'
import {fail, type Failure} from '../failure.js'
import type {GuestOptions} from '../guest-config/options.js'
import {formatSize, parseSize} from '../text/size.js'
import {GIB, MIB} from '../units.js'
import type {CreationDefaults} from './defaults.js'
import {checkMemory, wholeMib} from './memory.js'

/** The requested hardware. Absent values default to those of a new VM, or for a clone to those of its template. */
export interface VmHardware {
  readonly firmware?: 'bios' | 'uefi'
  readonly secureBoot?: boolean
  readonly tpm?: boolean
  readonly serial?: boolean
  readonly disks: readonly DiskSpec[]
  /** Create no disk, not even the default one. */
  readonly diskless?: boolean
  /** Format of the new or copied disks that name none: `raw`, `qcow2` or `vmdk`. */
  readonly diskFormat?: string
  /** Slot, storage and options of the disk that an image is copied to, instead of the defaults. */
  readonly imageDisk?: Omit<DiskSpec, 'source'>
  /** True if the caller adds the cloud-init drive, or has put it into `options`. */
  readonly hasCloudInitDrive?: boolean
  readonly nets: readonly NetSpec[]
  /** The `model`, `macaddr` and `tag` of the first NIC, which a clone inherits from its template. */
  readonly firstNic?: NetSpec
  /** ISO image with the VirtIO drivers, for a second CD-ROM drive: Windows does not include them. */
  readonly drivers?: string
  /** ISO images for additional CD-ROM drives. */
  readonly cdroms?: readonly string[]
  /** Create no NIC, not even the default one. */
  readonly netless?: boolean
  /** Boot order: keys of devices such as `scsi0`, or `disk`, `cdrom` and `net` for the first of a kind. */
  readonly boot?: readonly string[]
  /** Simple options by their names in the API: `ostype`, `cpu`, `onboot`. */
  readonly options: GuestOptions
}

/** Default hardware of a new VM, which depends on its operating system. */
interface HardwareDefaults {
  readonly bus: 'sata' | 'scsi'
  readonly nic: string
  readonly firmware: 'bios' | 'uefi'
  readonly tpm: boolean
  readonly memoryBytes: number
  readonly diskBytes: number
}

const PLAIN: HardwareDefaults = {
  bus: 'sata',
  nic: 'e1000',
  firmware: 'bios',
  tpm: false,
  memoryBytes: 2 * GIB,
  diskBytes: 32 * GIB,
}
const VIRTIO = {bus: 'scsi', nic: 'virtio'} as const
const WINDOWS: HardwareDefaults = {...PLAIN, memoryBytes: 4 * GIB, diskBytes: 64 * GIB}

/**
 * Linux includes VirtIO drivers. Other systems get devices that they have drivers for, and Windows 11 the firmware and TPM that
 * its setup requires.
 */
const DEFAULTS_BY_OS = dictionary<HardwareDefaults>({
  l24: {...PLAIN, ...VIRTIO},
  l26: {...PLAIN, ...VIRTIO},
  win10: WINDOWS,
  win11: {...WINDOWS, firmware: 'uefi', tpm: true},
})

export function hardwareDefaults({
  cdroms = [],
  drivers,
  options,
}: Pick<VmHardware, 'cdroms' | 'drivers' | 'options'>): HardwareDefaults {
  const osDefaults = DEFAULTS_BY_OS[String(options['ostype'] ?? DEFAULT_OS)] ?? PLAIN
  return drivers !== undefined || cdroms.some(isDriverDisc) ? {...osDefaults, ...VIRTIO} : osDefaults
}

/** The ISO image with the VirtIO drivers for Windows. */
export const isDriverDisc = (name: string): boolean => /virtio[-_]?win/i.test(name)

export const OS_TYPES = [
  'l26',
  'l24',
  'win11',
  'win10',
  'win8',
  'win7',
  'wvista',
  'wxp',
  'w2k8',
  'w2k3',
  'w2k',
  'solaris',
  'other',
] as const

export const SCSI_CONTROLLERS = [
  'virtio-scsi-single',
  'virtio-scsi-pci',
  'lsi',
  'lsi53c810',
  'megasas',
  'pvscsi',
] as const

export const DEFAULT_OS = 'l26'
/** A CPU type that all processors of the last ten years and all releases from 8.0 on support. */
export const DEFAULT_CPU = {type: 'x86-64-v2-AES', since: '8.0'} as const
export const DEFAULT_SCSI_CONTROLLER = 'virtio-scsi-single'
export const DEFAULT_MACHINE = 'q35'
export const DEFAULT_CORES = 2

/** Fails with `usage` for hardware options that contradict each other or are out of range. */
export function checkHardware(hardware: VmHardware, {memoryBytes}: CreationDefaults): Result<void, Failure> {
  const {firmware, options, secureBoot} = hardware
  const balloonBytes = Number(options['balloon'] ?? 0) * MIB
  const wrong = (field: string, message: string, hint: string): Result<never, Failure> =>
    fail('usage', message, {hint, details: {field}})
  const memory = checkMemory(memoryBytes)
  if (memory.isErr()) return memory
  if (memoryBytes !== undefined && balloonBytes > memoryBytes) {
    return wrong(
      'balloon',
      `--balloon ${formatSize(balloonBytes)} is more than the memory (${formatSize(memoryBytes)})`,
      'Use less than --memory, or off',
    )
  }

  return secureBoot !== undefined && (firmware ?? hardwareDefaults(hardware).firmware) !== 'uefi'
    ? wrong('secure-boot', '--secure-boot needs UEFI', 'Add --firmware uefi, or leave --secure-boot out')
    : ok(undefined)
}

/** Returns the value of `machine` for the API. Fails with `usage` for an unknown machine type. */
export function machineValue(machine: string): Result<string, Failure> {
  if (machine === 'i440fx') return ok('pc')
  if (/^(?:q35|pc|(?:pc-(?:q35|i440fx)|virt)-[\w.+]+|virt)(?:,.+)?$/.test(machine)) return ok(machine)
  return fail('usage', `invalid value for --machine: "${machine}"`, {
    hint: 'Use q35, i440fx, or a version of them: pc-q35-9.0',
    details: {field: 'machine'},
  })
}

/** Returns the minimum memory in MiB, or 0 for `off`. Fails with `usage` unless the size is a whole number of MiB. */
export function balloonValue(text: string): Result<number, Failure> {
  if (/^(?:off|0)$/i.test(text)) return ok(0)
  return parseSize(text, {unit: 'MiB'})
    .mapErr((failed) => ({...failed, message: `--balloon: ${failed.message}`}))
    .andThen((bytes) => wholeMib(bytes, 'balloon'))
}
