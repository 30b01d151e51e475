import type {GuestOptions} from '../guest-config/options.js'
import {isDriverDisc, type OS_TYPES, type VmHardware} from './vm-hardware.js'

type OsType = (typeof OS_TYPES)[number]

/** The releases of Windows as the web interface names them. */
export const WINDOWS_RELEASES: Partial<Readonly<Record<OsType, string>>> = {
  win11: 'Windows 11/2022/2025',
  win10: 'Windows 10/2016/2019',
  win8: 'Windows 8.x/2012/2012r2',
  win7: 'Windows 7/2008r2',
}

/** Words in the names that Microsoft gives its ISO images: `Win11_24H2_English_x64.iso`, `…_SERVER_EVAL_x64FRE_en-us.iso`. */
const WINDOWS = /(?:^|[^a-z])win(?:dows)?(?![a-z])|x64fre/
/**
 * Patterns for older Windows versions, by version name or by the build number at the start of the file name. Any other
 * name counts as a recent version.
 */
const OLDER: readonly (readonly [name: RegExp, osType: OsType])[] = [
  [/server\D{0,20}20(?:16|19)|^1\d{4}\.|win\D{0,9}10(?!\d)/, 'win10'],
  [/server\D{0,20}2012|^9[26]00\.|win\D{0,9}8(?!\d)/, 'win8'],
  [/server\D{0,20}2008.?r2|^760[01]\.|win\D{0,9}7(?!\d)/, 'win7'],
]

/** The type of the guest OS that an ISO image installs, if its name is one of Microsoft's. */
export function windowsOn(iso: string): OsType | undefined {
  const name = iso.slice(iso.lastIndexOf('/') + 1).toLowerCase()
  if (!WINDOWS.test(name) || isDriverDisc(name)) return undefined
  return OLDER.find(([pattern]) => pattern.test(name))?.[1] ?? 'win11'
}

/** True if the setup of Windows would not see VirtIO disks and NICs, because no ISO image with their drivers is attached. */
export function lacksDrivers({cdroms = [], disks, options}: Pick<VmHardware, 'cdroms' | 'disks' | 'options'>): boolean {
  const osType = options['ostype']
  return (
    (osType === 'win11' || osType === 'win10') &&
    !cdroms.some(isDriverDisc) &&
    !disks.some(({source}) => source.kind === 'volume' && isDriverDisc(source.volume))
  )
}

/** Notes for the user on installing Windows on a VM with these options. */
export function windowsNotes(vm: GuestOptions): string[] {
  const release = WINDOWS_RELEASES[String(vm['ostype']) as OsType]
  if (release === undefined) return []

  const values = Object.entries(vm).map(([key, value]) => [key, String(value)] as const)
  const disc = values.find(([, value]) => isDriverDisc(value))?.[1].split(',', 1)[0]
  const disk = values.find(([key, value]) => /^(?:scsi|virtio)\d/.test(key) && !value.includes('media=cdrom'))?.[0]

  const firmware = vm['bios'] === 'ovmf' ? ': UEFI' : ''
  const tpm = vm['tpmstate0'] === undefined ? '' : ', TPM 2.0'
  const summary = `set up for ${release}${firmware}${tpm}`
  return disk === undefined ? [summary] : [summary, driverNote(disk, disc)]
}

function driverNote(disk: string, driverIso: string | undefined): string {
  if (driverIso === undefined) {
    return `Windows Setup has no driver for ${disk}: attach virtio-win.iso, or use --disk with bus=sata`
  }

  const driver = disk.startsWith('scsi') ? 'vioscsi' : 'viostor'
  return `in Windows Setup, load the driver ${driver} from ${driverIso} to see the disk`
}
