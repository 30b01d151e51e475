import {dictionary} from '../../domain/dictionary.js'
import {parsePropertyString} from '../../domain/text/property-string.js'
import {isAtLeast} from '../../schema/release.js'
import {checkGuestPrivileges, checkVolumeUse} from '../guest/access.js'
import {guestOn} from '../guest/guests.js'
import {checkWorkingStorage} from '../import/sources.js'
import type {Call} from '../kernel/call.js'
import {die, paramError} from '../kernel/pve-error.js'
import {addressOf} from '../storage/access.js'
import {parseVolumeName, splitVolid} from '../storage/volume-name.js'
import {hasContent, storageConfig} from '../storage/volumes.js'
import {DRIVE_KEYS, isDriveKey, optionPrivileges} from './config/options.js'
import {parseProperties} from './config/property-string.js'
import {isCdrom, newDisk, parseDrive} from './disk/drives.js'

/** True if the caller may create the VM of the request. Since 9.3, a pool counts only if the node has no such VM. */
export function mayAllocate(call: Call, pool: string | undefined): boolean {
  const {node, vmid, world} = call
  if (call.has(`/vms/${vmid}`, 'VM.Allocate')) return true
  if (isAtLeast(world.release, '9.3') && guestOn(world, 'qemu', node, vmid) !== undefined) return false
  return pool !== undefined && call.has(`/pool/${pool}`, 'VM.Allocate')
}

/** Checks that the caller may start the VM that the request creates or restores. */
export function checkStartAccess(call: Call, pool: string | undefined): void {
  const starts = call.flag('start') === true || call.flag('live-restore') === true
  if (starts && isAtLeast(call.world.release, '9.3')) checkGuestPrivileges(call, call.vmid, pool, ['VM.PowerMgmt'])
}

/** Checks the caller's privileges to set or delete options. All other options fail with `only root can set 'x' config`. */
export function checkOptionAccess(call: Call, vmid: number, pool: string | undefined, keys: readonly string[]): void {
  if (call.isRootPam) return

  for (const key of keys) {
    const need = optionPrivileges(key, call.world.release)
    if (need === 'root') die(`only root can set '${key}' config`)
    if (need === 'elsewhere') continue
    if ('any' in need) checkGuestPrivileges(call, vmid, pool, need.any, true)
    else checkGuestPrivileges(call, vmid, pool, need.all)
    // the startup order affects the whole node
    if (key === 'startup') call.check('/', 'Sys.Modify')
  }
}

/**
 * Checks access to ports, USB and PCI devices of the node. A virtual device needs a privilege of the VM, a mapped one a privilege
 * of its mapping, and a real one root@pam himself.
 */
export function checkDeviceAccess(
  call: Call,
  vmid: number,
  pool: string | undefined,
  options: Readonly<Record<string, number | string | undefined>>,
): void {
  checkDevices(call, options, (privilege) => checkGuestPrivileges(call, vmid, pool, [privilege]))
}

function checkDevices(
  call: Call,
  options: Readonly<Record<string, number | string | undefined>>,
  checkOnVm: (privilege: 'VM.Config.Disk' | 'VM.Config.HWType') => void,
): void {
  if (call.isRootPam) return

  const hwType = (): void => checkOnVm('VM.Config.HWType')
  for (const [key, value] of Object.entries(options)) {
    if (value === undefined) continue

    const text = String(value)
    if (/^serial\d+$/.test(key)) {
      if (text === 'socket') hwType()
      else die(`only root can set '${key}' config for real devices`)
    } else if (/^(?:usb|hostpci)\d+$/.test(key)) {
      const {head, properties} = parseProperties(text, ['host'])
      const mapping = properties.get('mapping')
      const bus = key.startsWith('usb') ? 'usb' : 'pci'
      if (mapping !== undefined) {
        hwType()
        call.check(`/mapping/${bus}/${mapping}`, 'Mapping.Use')
        if (properties.has('romfile') && isAtLeast(call.world.release, '9.3')) {
          paramError({[key]: "only root@pam can set 'romfile' option"})
        }
      } else if (bus === 'usb' && /^spice$/i.test(head ?? '')) {
        hwType()
      } else {
        die(`only root can set '${key}' config for ${bus === 'usb' ? 'real' : 'non-mapped'} devices`)
      }
    } else if (/^virtiofs\d+$/.test(key)) {
      checkOnVm('VM.Config.Disk')
      call.check(`/mapping/dir/${parseProperties(text, ['dirid']).head ?? ''}`, 'Mapping.Use')
    } else if (key === 'rng0' && text.includes('/dev/hwrng')) {
      call.check('/mapping/hwrng', 'Mapping.Use')
    }
  }
}

/** Checks the devices of a restored VM. Unlike those of a request, they need no privilege on the VM (`check_mapping_access`). */
export function checkSavedDevices(call: Call, config: Readonly<Record<string, number | string>>): void {
  const devices = Object.entries(config).filter(([key]) => /^(?:usb|hostpci|rng|virtiofs)\d+$/.test(key))
  checkDevices(call, Object.fromEntries(devices), () => undefined)
}

/** Checks drives before the request is carried out: storages, privileges, types of volumes and sources of imports. */
export function checkDriveAccess(
  call: Call,
  vmid: number,
  options: Readonly<Record<string, number | string | undefined>>,
  defaultStorage?: string,
): void {
  for (const key of [...DRIVE_KEYS, ...Object.keys(options).filter((key) => /^unused\d+$/.test(key))]) {
    const value = options[key]
    if (value === undefined) continue

    const drive = parseDrive(value)
    const volid = splitVolid(drive.file)
    const disk = newDisk(drive)
    if (drive.file === '' || drive.file === 'none' || /(?:^|:)cloudinit$/.test(drive.file)) continue
    if (isCdrom(drive) && drive.file === 'cdrom') {
      call.check('/', 'Sys.Console')
    } else if (disk) {
      const id = disk.storage ?? defaultStorage ?? die('no storage ID specified (and no default storage)')
      call.check(`/storage/${id}`, 'Datastore.AllocateSpace')
      const storage = storageConfig(call.world, id)
      if (!hasContent(storage, 'images')) paramError({storage: `storage '${id}' does not support vm images`})
    } else {
      checkVolumeUse(call, vmid, drive.file)
      if (volid) {
        const {content} = parseVolumeName(storageConfig(call.world, volid.storage), volid.volname)
        if (content !== 'images' && content !== 'iso') paramError({[key]: "content type needs to be 'images' or 'iso'"})
        if (content === 'iso' && !isCdrom(drive)) {
          paramError({[key]: "explicit 'media=cdrom' is required for iso images"})
        }
      }
    }

    const source = drive.properties.get('import-from')
    if (source !== undefined) checkImportSource(call, vmid, key, source)
  }

  const stateStorage = options['vmstatestorage']
  if (stateStorage !== undefined) call.check(`/storage/${stateStorage}`, 'Datastore.AllocateSpace')
  if (options['cicustom'] !== undefined && isAtLeast(call.world.release, '9.3')) {
    checkSnippetAccess(call, String(options['cicustom']))
  }
}

function checkSnippetAccess(call: Call, cicustom: string): void {
  for (const volid of parsePropertyString(cicustom).values()) {
    const path = `/storage/${addressOf(call, volid).storage.storage}`
    if (!call.has(path, 'Datastore.Allocate')) call.check(path, 'Datastore.AllocateSpace')
  }
}

function checkImportSource(call: Call, vmid: number, key: string, source: string): void {
  checkVolumeUse(call, vmid, source)
  const volid = splitVolid(source)
  if (!volid) return

  const {content, vmid: owner} = parseVolumeName(storageConfig(call.world, volid.storage), volid.volname)
  if (content !== 'images' && content !== 'import') {
    paramError({[key]: `import-from: '${source}' has wrong type '${content}' - needs to be 'images' or 'import'`})
  }

  checkWorkingStorage(call, key, source)
  if (content === 'images' && owner !== undefined) {
    const guest = call.world.store.of('guests').get(owner)
    if (guest) {
      call.check(`/vms/${owner}`, 'VM.Clone')
      if (guest.node !== call.node) paramError({[key]: `owner VM ${owner} not found on node ${call.node}`})
    }
  }
}

const REQUIRED_FOR_IMPORT = dictionary<readonly string[]>({
  efidisk0: ['efitype', 'pre-enrolled-keys'],
  tpmstate0: ['version'],
})

/** Refuses contradictory options of a drive. */
export function checkDriveOptions(options: Readonly<Record<string, number | string>>): void {
  for (const [key, value] of Object.entries(options)) {
    if (!isDriveKey(key)) continue

    const drive = parseDrive(value)
    if (drive.properties.get('import-from') === undefined) continue

    const disk = newDisk(drive)
    if (!disk || disk.gib !== 0) {
      paramError({
        [key]: `'import-from' requires special syntax - use <storage ID>:0,import-from=<source>`,
      })
    }

    const missing = REQUIRED_FOR_IMPORT[key]?.find((name) => !drive.properties.has(name))
    if (missing !== undefined) paramError({[key]: `${key} requires '${missing}' when using 'import-from'`})
  }
}
