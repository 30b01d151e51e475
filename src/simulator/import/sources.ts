import type {Call} from '../kernel/call.js'
import {die, paramError} from '../kernel/pve-error.js'
import type {StorageRecord} from '../kernel/state.js'
import type {World} from '../kernel/world.js'
import {checkActivation} from '../storage/activation.js'
import {storageType} from '../storage/types.js'
import {parseVolumeName, splitVolid} from '../storage/volume-name.js'
import {findVolume, hasContent, storageConfig, storageOnNode} from '../storage/volumes.js'
import {esxiDiskSize} from './esxi-host.js'
import {esxiMetadata} from './esxi-metadata.js'
import type {ImportMetadata} from './metadata.js'
import {ovfMetadata} from './ovf.js'

/** A disk that is not a volume of its own: one on an ESXi host, or in an OVA file. Sizes are in bytes. */
interface ForeignDisk {
  readonly size: number
  readonly used: number
  readonly isInArchive: boolean
}

/**
 * Describes the VM that a volume contains.
 * @throws PveError 500 if the volume does not exist or contains no VM
 */
export async function importMetadata(
  world: World,
  node: string,
  storage: StorageRecord,
  volname: string,
): Promise<ImportMetadata> {
  checkActivation(storage, node)
  if (storage.type === 'esxi') return esxiMetadata(world, storage, volname)
  if (!storageType(storage.type).content.includes('import')) die('storage does not support the importer API')

  const {content, format} = parseVolumeName(storage, volname)
  if (content !== 'import') die(`invalid content type '${content}'`)
  if (format !== 'ova' && format !== 'ovf') die('invalid format')

  const volid = `${storage.storage}:${volname}`
  return ovfMetadata(findVolume(world, volid, node) ?? die(`volume '${volid}' does not exist`))
}

/**
 * Finds the source of `import-from`, if it is on an ESXi host or in an OVA file.
 * @throws PveError 500 if it cannot be read
 */
export async function foreignDisk(world: World, node: string, source: string): Promise<ForeignDisk | undefined> {
  const volid = splitVolid(source)
  if (volid === undefined) return undefined

  const storage = storageOnNode(world, volid.storage, node)
  if (storage.type === 'esxi') {
    checkActivation(storage, node)
    const size = esxiDiskSize(world, storage, volid.volname)
    // ESXi sends a thin disk at its full size, but the copy skips zeros.
    return {size, used: Math.floor(size / 2), isInArchive: false}
  }

  const archive = archiveOf(source)
  if (archive === undefined) return undefined

  const volume = findVolume(world, archive, node) ?? die(`volume '${archive}' does not exist`)
  const {disks} = await ovfMetadata(volume)
  const disk = Object.values(disks).find((entry) => entry !== 1 && entry.volid === source)
  if (disk === undefined || disk === 1) {
    return die(`error during extraction: tar: ${source.slice(archive.length + 1)}: Not found in archive`)
  }

  const size = disk.size ?? volume.size
  return {size, used: Math.min(size, volume.size), isInArchive: true}
}

/**
 * Checks the storage that a disk of an OVA file is extracted to: `import-working-storage`, or else that of the file.
 * @throws PveError 400 unless the storage keeps disk images as files; 403
 */
export function checkWorkingStorage(call: Call, key: string, source: string): void {
  if (archiveOf(source) === undefined) return

  const named = call.text('import-working-storage')
  const storage = storageConfig(call.world, named ?? source.split(':', 1)[0]!)
  if (!hasContent(storage, 'images') || storageType(storage.type).layout !== 'file') {
    paramError({
      [named === undefined ? key : 'import-working-storage']:
        `import working storage '${storage.storage}' does not support 'images' content type or is not file based.`,
    })
  }

  call.check(`/storage/${storage.storage}`, 'Datastore.AllocateSpace')
}

function archiveOf(volid: string): string | undefined {
  return /^([^:]+:import\/[^/]+\.ova)\/[^/]+$/.exec(volid)?.[1]
}
