import {dictionary} from '../../../domain/dictionary.js'
import {GIB, KIB, MIB} from '../../../domain/units.js'
import {foreignDisk} from '../../import/sources.js'
import {die} from '../../kernel/pve-error.js'
import {volumeKey, type GuestConfig, type StorageRecord, type VolumeRecord} from '../../kernel/state.js'
import type {World} from '../../kernel/world.js'
import {allocateVolume} from '../../storage/allocate.js'
import {imageIn} from '../../storage/cloud-images.js'
import {writingTo} from '../../storage/thin-writes.js'
import {storageType} from '../../storage/types.js'
import {parseVolumeName, splitVolid} from '../../storage/volume-name.js'
import {createdLogLines} from '../../storage/volume-path.js'
import {
  defaultFormat,
  findVolume,
  formatDiskSize,
  freeVolume,
  guestSize,
  storageConfig,
  storageOnNode,
  validFormats,
} from '../../storage/volumes.js'
import {installImage} from '../../system/disk.js'
import {DRIVE_KEYS} from '../config/options.js'
import {copyData, copySeconds, type Progress} from '../copy.js'
import {type Drive, drivesOf, isCdrom, isCloudInit, newDisk, parseDrive, printDrive, withProperties} from './drives.js'

const CLOUDINIT_BYTES = 4 * MIB
const TPM_BYTES = 4 * MIB
const EFI_BYTES = dictionary<number>({'2m': 128 * KIB, '4m': 528 * KIB})
/** Seconds to create an image. */
const ALLOCATE_SECONDS = 0.1

interface DiskRequest {
  readonly node: string
  readonly vmid: number
  /** Requested options of the drives. */
  readonly options: Readonly<Record<string, number | string>>
  /** The configuration that the drives are added to. */
  readonly config: GuestConfig
  readonly defaultStorage?: string | undefined
}

export interface CreatedDisks {
  /** Options of the drives as they are stored. */
  readonly options: Readonly<Record<string, string>>
  readonly volumes: readonly VolumeRecord[]
}

/**
 * Creates new disks, imports their contents, and reads the size of existing volumes. If this fails, all new disks are deleted.
 * @throws PveError 500 with the storage's message, or `volume 'x' does not exist`
 */
export async function createDisks(world: World, request: DiskRequest, progress: Progress): Promise<CreatedDisks> {
  const volumes: VolumeRecord[] = []
  const options: Record<string, string> = {}
  try {
    for (const key of DRIVE_KEYS) {
      const value = request.options[key]
      if (value === undefined) continue

      options[key] = printDrive(await createDisk(world, request, key, parseDrive(value), volumes, progress))
    }
  } catch (error) {
    for (const volume of volumes) freeVolume(world, volumeKey(volume))

    throw error
  }

  return {options, volumes}
}

async function createDisk(
  world: World,
  request: DiskRequest,
  key: string,
  drive: Drive,
  volumes: VolumeRecord[],
  progress: Progress,
): Promise<Drive> {
  const disk = newDisk(drive)
  if (drive.file === '' || drive.file === 'none' || drive.file === 'cdrom') return withProperties(drive, {size: null})
  if (/(?:^|:)cloudinit$/.test(drive.file)) {
    const made = await createCloudInit(world, request, key, drive, volumes, progress)
    progress.log(`${key}: successfully created disk '${printDrive(made.drive)}'`)
    return made.drive
  }

  if (disk) {
    const storage = disk.storage ?? request.defaultStorage ?? die('no storage ID specified (and no default storage)')
    const source = drive.properties.get('import-from')
    const bytes = Math.ceil((disk.gib * GIB) / KIB) * KIB
    const plain = withProperties(drive, {format: null, 'import-from': null})
    const volume =
      source === undefined
        ? await createImage(world, request, key, drive, storage, bytes, volumes, progress)
        : await importImage(world, request, key, drive, storage, source, progress)
    if (source !== undefined) volumes.push(volume)

    // a new disk is recorded with the requested size, even if the storage has rounded it up
    const size = source === undefined && key !== 'efidisk0' && key !== 'tpmstate0' ? bytes : volume.size
    const created = withProperties(plain, {size: formatDiskSize(size)}, volume.volid)
    progress.log(`${key}: successfully created disk '${printDrive(created)}'`)
    return created
  }

  const volid = splitVolid(drive.file)
  if (!volid) return drive

  const storage = storageOnNode(world, volid.storage, request.node)
  const volume = findVolume(world, drive.file, request.node) ?? die(missingVolume(storage, drive.file))
  return withProperties(drive, {size: isCloudInit(drive) ? null : formatDiskSize(guestSize(volume))})
}

/** The storage's message about a missing volume. */
export function missingVolume({config, type}: StorageRecord, volid: string): string {
  const group = config['vgname'] === undefined ? '' : `${config['vgname']}/`
  return storageType(type).layout === 'file'
    ? `volume '${volid}' does not exist`
    : `no such logical volume ${group}${volid.slice(volid.indexOf(':') + 1)}`
}

async function createCloudInit(
  world: World,
  request: DiskRequest,
  key: string,
  drive: Drive,
  volumes: VolumeRecord[],
  progress: Progress,
): Promise<{drive: Drive; volume: VolumeRecord}> {
  const at = drive.file.indexOf(':')
  const storageId =
    (at === -1 ? request.defaultStorage : drive.file.slice(0, at)) ??
    die('no storage ID specified (and no default storage)')
  const attached = drivesOf(request.config).find(
    ([other, {file}]) => other !== key && isCloudInit({file, properties: new Map()}),
  )
  if (attached) die(`${key} - cloud-init drive is already attached at '${attached[0]}'`)

  const storage = storageConfig(world, storageId)
  const isFile = storageType(storage.type).layout === 'file'
  const format = drive.properties.get('format') ?? (isFile ? 'qcow2' : 'raw')
  const volume = allocateVolume(world, {
    storage: storageId,
    node: request.node,
    vmid: request.vmid,
    sizeBytes: CLOUDINIT_BYTES,
    format,
    content: 'images',
    suffix: 'cloudinit',
  })
  volumes.push(volume)
  for (const line of createdLogLines(world, volume)) progress.log(line)

  await progress.sleep(ALLOCATE_SECONDS)
  return {drive: withProperties(drive, {format: null, media: 'cdrom'}, volume.volid), volume}
}

async function createImage(
  world: World,
  request: DiskRequest,
  key: string,
  drive: Drive,
  storageId: string,
  bytes: number,
  volumes: VolumeRecord[],
  progress: Progress,
): Promise<VolumeRecord> {
  const storage = storageOnNode(world, storageId, request.node)
  const efi = EFI_BYTES[drive.properties.get('efitype') ?? '2m']!
  const fixedSizes: Record<string, number> = {efidisk0: efi, tpmstate0: TPM_BYTES}
  const sizeBytes = fixedSizes[key] ?? bytes
  // the size of a block device is rounded up to its extents
  const isFile = storageType(storage.type).layout === 'file'
  const volume = allocateVolume(world, {
    storage: storageId,
    node: request.node,
    vmid: request.vmid,
    sizeBytes: isFile ? sizeBytes : Math.ceil(sizeBytes / (4 * MIB)) * 4 * MIB,
    format: key === 'tpmstate0' ? 'raw' : imageFormat(world, storageId, drive),
    content: 'images',
  })
  // Listed at once, so that the volume is freed if the task fails while it is allocated.
  volumes.push(volume)
  for (const line of createdLogLines(world, volume)) progress.log(line)

  await progress.sleep(ALLOCATE_SECONDS)
  if (key === 'efidisk0') await copyData({total: sizeBytes, data: 0}, progress)
  return volume
}

/** The requested format, or the storage's default if it does not support that one. */
function imageFormat(world: World, storageId: string, drive: Drive): string {
  const storage = storageConfig(world, storageId)
  const wanted = drive.properties.get('format')
  if (wanted === undefined) return defaultFormat(storage)

  const formats = validFormats(storage).filter((format) => format !== 'subvol')
  return formats.includes(wanted) || storageType(storage.type).layout === 'file' ? wanted : defaultFormat(storage)
}

/** The size, the written data and the format of the disk that `import-from` names, and its volume if that is an image file. */
async function importSource(
  world: World,
  node: string,
  source: string,
  progress: Progress,
): Promise<Pick<VolumeRecord, 'format' | 'size' | 'used'> & {readonly image?: VolumeRecord}> {
  const foreign = await foreignDisk(world, node, source)
  if (foreign?.isInArchive === true) progress.log(`extracting ${source}`)
  if (foreign !== undefined) return {...foreign, format: 'vmdk'}

  const volid = splitVolid(source) ?? die(`importing from '${source}' failed: No such file or directory`)
  const storage = storageOnNode(world, volid.storage, node)
  const volume = findVolume(world, source, node) ?? die(missingVolume(storage, source))
  return {
    format: parseVolumeName(storage, volume.volid.slice(volume.storage.length + 1)).format,
    size: imageIn(volume)?.diskBytes ?? volume.size,
    used: volume.used,
    ...(volume.content === 'import' && {image: volume}),
  }
}

async function importImage(
  world: World,
  request: DiskRequest,
  key: string,
  drive: Drive,
  storageId: string,
  source: string,
  progress: Progress,
): Promise<VolumeRecord> {
  const from = await importSource(world, request.node, source, progress)
  const sourceFormat = from.format
  const storage = storageConfig(world, storageId)
  const wanted = drive.properties.get('format')
  const fits = validFormats(storage).includes(sourceFormat)
  progress.log(`${key}: importing disk '${source}'...`)
  const volume = allocateVolume(world, {
    storage: storageId,
    node: request.node,
    vmid: request.vmid,
    sizeBytes: key === 'efidisk0' || key === 'tpmstate0' ? Math.min(from.size, 4 * MIB) : from.size,
    format: wanted ?? (fits ? sourceFormat : defaultFormat(storage)),
    content: 'images',
    dataBytes: from.used,
  })
  for (const line of createdLogLines(world, volume)) progress.log(line)

  const writer = writingTo(world, progress, [volume], copySeconds(from.used))
  await progress.sleep(ALLOCATE_SECONDS)
  try {
    await copyData({total: volume.size, data: from.used}, writer)
  } catch (error) {
    freeVolume(world, volumeKey(volume))
    throw error
  }

  if (from.image) installImage(world, request.vmid, imageIn(from.image)?.agent)
  return volume
}

/** The existing volumes of a configuration that belong to the VM, including unused ones. */
export function ownVolumes(world: World, node: string, vmid: number, config: GuestConfig): readonly VolumeRecord[] {
  const found = new Map<string, VolumeRecord>()
  const files = [
    ...drivesOf(config)
      .filter(([, drive]) => !isCdrom(drive) || isCloudInit(drive))
      .map(([, {file}]) => file),
    ...Object.entries(config)
      .filter(([key]) => /^unused\d+$/.test(key) || key === 'vmstate')
      .map(([, value]) => parseDrive(value).file),
  ]
  for (const file of files) {
    const volume = splitVolid(file) && findVolume(world, file, node)
    if (volume && volume.vmid === vmid) found.set(volumeKey(volume), volume)
  }

  return [...found.values()]
}
