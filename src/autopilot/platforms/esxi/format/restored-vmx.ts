import {toBytes} from '../../../core/programs/tar-format.js'
import {NVRAM_FILE} from './archive.js'
import {SLOT, type Vmx} from './vmx.js'

// A tampered `.vmx` file in a backup could give the restored VM access to any file or device of the host. So a restore
// drops all settings that point outside the VM's folder. Passed-through devices are taken from the existing VM's
// settings instead.

/** Matches the `.vmx` keys that attach devices and services of the host. */
const HOST_DEVICE =
  /^(?:(?:serial|parallel|floppy|pcipassthru|nvdimm|sharedfolder)\d*[.:]|sound\.|usb\w*\.autoconnect|remotedisplay\.vnc\.|debugstub\.|vmci\d*\.unrestricted|ethernet\d+\.filter)/
/** Matches the `.vmx` keys that describe the original VM's files. ESXi generates them again. */
const DERIVED =
  /^(?:(?:checkpoint|encryption|migrate|sched\.swap|uuid\.location|viv|vmxstats|vtpm)\b|(?:extendedconfigfile|nvram|workingdir)$|.*\.(?:ctkenabled|redo)$|ctkenabled$)/
/** Matches the `.vmx` keys with free text, which the host only displays or passes to the guest. */
const FREE_TEXT = /^(?:annotation|displayname|guestinfo\..*|guestos\..*|guestosaltname|ethernet\d+\.networkname)$/
const PATH = /[/\\]|\.\.|^[[~$]/
/** Matches the disk options that are safe to keep, because they neither name a file nor share the disk. */
const DISK_OPTION = /^[^.]+\.(?:virtualssd|writethrough)$/
const NIC = /^ethernet\d+$/

const deviceOf = (key: string): string => key.split('.')[0]!

export interface RestoredVmx {
  readonly vmx: Vmx
  /** The devices and settings that were removed from the restored VM, for example `serial0` or `scsi0:2`. */
  readonly dropped: readonly string[]
}

/** The identity and network settings that a restored VM gets. */
interface Identity {
  readonly name: string
  /** The UUID of the restored VM. Default: the UUID in the backup. */
  readonly uuid?: string | undefined
  /**
   * How the restored VM's network cards are set up:
   * - `original`: they keep their MAC addresses.
   * - `disconnected`: they get new MAC addresses and start disconnected.
   * - `none`: they are removed.
   */
  readonly network: 'disconnected' | 'none' | 'original'
}

/**
 * Returns a copy of a `.vmx` file that points to the given disk files and to the backup's NVRAM file.
 * @param disks file names by slot
 */
export function withFiles(source: Vmx, disks: ReadonlyMap<string, string>): Vmx {
  const vmx = source.filter(() => true)
  for (const [slot, file] of disks) {
    vmx.set(`${slot}.present`, 'TRUE')
    vmx.set(`${slot}.fileName`, toBytes(file))
  }

  vmx.set('nvram', NVRAM_FILE)
  return vmx
}

/** Returns the `.vmx` file for a restored VM. @param disks file names by slot */
export function restoredVmx(saved: Vmx, disks: ReadonlyMap<string, string>, identity: Identity): RestoredVmx {
  const isUnsafe = (key: string, value: string): boolean =>
    HOST_DEVICE.test(key) || (PATH.test(value) && !FREE_TEXT.test(key))
  // Treat any key with a controller prefix and a colon as a disk slot (`scsi0:1`). Matching only digits could miss
  // other spellings that ESXi accepts.
  const isSlot = (key: string): boolean => /^(?:ide|nvme|sata|scsi)[^.]*:/.test(key)
  const safe = saved.filter((key, value) => {
    if (DERIVED.test(key) || isUnsafe(key, value)) return false
    return !isSlot(key) || (disks.has(deviceOf(key)) && DISK_OPTION.test(key))
  })
  const vmx = withFiles(withNetwork(safe, identity.network), disks)
  for (const slot of disks.keys()) if (slot.startsWith('scsi')) vmx.set(`${slot}.deviceType`, 'scsi-hardDisk')

  const drives = saved.devices(SLOT).filter((slot) => !disks.has(slot) && isDrive(saved, slot))
  for (const slot of drives) addEmptyDrive(vmx, slot)

  setIdentity(vmx, identity)

  const unsafe = saved.filter((key, value) => !DERIVED.test(key) && !isSlot(key) && isUnsafe(key, value)).entries()
  const settings = unsafe
    .map(([key]) => key.toLowerCase())
    .filter((key) => saved.get(`${deviceOf(key)}.present`)?.toUpperCase() !== 'FALSE')
  const names = settings.map((key) =>
    /^[a-z]+\d+$/.test(deviceOf(key)) && HOST_DEVICE.test(key) ? deviceOf(key) : key,
  )
  const slots = saved.devices(SLOT).filter((slot) => !disks.has(slot) && !drives.includes(slot))
  return {vmx, dropped: [...new Set([...slots, ...names])]}
}

/**
 * Adds the devices that a backup does not contain to a restored VM: host devices, drives and excluded disks. They are
 * taken from the VM that is being replaced.
 * @param leftOut the slots of the replaced VM's disks that are excluded from backups
 * @param absolute turns a file name in the replaced VM's `.vmx` file into an absolute path
 */
export function withHostDevices(
  {dropped, vmx: restored}: RestoredVmx,
  present: Vmx,
  leftOut: readonly string[],
  absolute: (file: string) => string,
): RestoredVmx {
  const isKept = (slot: string): boolean => leftOut.includes(slot) || !present.diskSlots().includes(slot)
  const slots = present.devices(SLOT).filter((slot) => isKept(slot) && !restored.diskSlots().includes(slot))
  const controllers = slots.map((slot) => slot.split(':')[0]!).filter((name) => !restored.devices(/./).includes(name))
  const inherited = present.filter((key) => HOST_DEVICE.test(key) || [...slots, ...controllers].includes(deviceOf(key)))
  const vmx = restored.filter((key) => !slots.includes(deviceOf(key)))
  for (const [key, value] of inherited.entries()) {
    vmx.set(key, /\.filename$/i.test(key) && /\.(?:flp|iso|vmdk)$/i.test(value) ? absolute(value) : value)
  }

  const isBack = (name: string): boolean => (inherited.get(name) ?? inherited.get(`${name}.present`)) !== undefined
  return {vmx, dropped: dropped.filter((name) => !isBack(name))}
}

function isDrive(vmx: Vmx, slot: string): boolean {
  return /cdrom/i.test(vmx.get(`${slot}.deviceType`) ?? '')
}

function addEmptyDrive(vmx: Vmx, slot: string): void {
  vmx.set(`${slot}.present`, 'TRUE')
  vmx.set(`${slot}.deviceType`, 'atapi-cdrom')
  vmx.set(`${slot}.fileName`, 'emptyBackingString')
  vmx.set(`${slot}.clientDevice`, 'TRUE')
  vmx.set(`${slot}.startConnected`, 'FALSE')
}

function withNetwork(source: Vmx, network: Identity['network']): Vmx {
  if (network === 'original') return source

  // Remove the original's instance UUID, so that ESXi assigns a new one to the restored VM.
  const clone = source.filter((key) => key !== 'vc.uuid')
  if (network === 'none') return clone.filter((key) => !key.startsWith('ethernet'))

  const vmx = clone.filter(
    (key) => !/^ethernet\d+\.(?:address|generatedaddress\w*|dvs\.(?:portid|connectionid))$/.test(key),
  )
  for (const nic of vmx.devices(NIC)) {
    vmx.set(`${nic}.addressType`, 'generated')
    vmx.set(`${nic}.startConnected`, 'FALSE')
  }

  return vmx
}

function setIdentity(vmx: Vmx, {name, uuid}: Identity): void {
  vmx.set('displayName', toBytes(name))
  // Tell ESXi to keep the UUID. Otherwise, the VM's first start would hang at the question "Did you move or copy this
  // VM?".
  vmx.set('uuid.action', 'keep')
  if (uuid === undefined) return

  const bytes = uuid.replaceAll('-', '').match(/../g) ?? []
  vmx.set('uuid.bios', `${bytes.slice(0, 8).join(' ')}-${bytes.slice(8).join(' ')}`)
}
