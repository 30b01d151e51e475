import {MIB} from '../../domain/units.js'
import {damageLine} from '../backup/damage.js'
import {die, type Json} from '../kernel/pve-error.js'
import type {GuestConfig, VolumeRecord} from '../kernel/state.js'
import type {World} from '../kernel/world.js'
import {checkActivation} from '../storage/activation.js'
import type {ImageConfig} from '../storage/registry.js'
import {volumePath} from '../storage/volume-path.js'
import {findVolume, storageOnNode} from '../storage/volumes.js'
import type {Log} from './volumes.js'

/** Size of an extracted template archive compared to the archive. */
const UNPACKED_FACTOR = 2
/** Bytes that tar reads at once. */
const TAR_RECORD = 10_240
/** Option of tar for each compression. */
const DECOMPRESSION: readonly (readonly [RegExp, string])[] = [
  [/(?:\.gz|\.tgz)$/, '-z'],
  [/\.xz$/, '-J'],
  [/\.bz2$/, '-j'],
  [/\.zst$/, '--zstd'],
  [/\.lzo$/, '--lzop'],
]

/** Contents of a template archive. */
interface ArchiveContents {
  /** The operating system; null if Proxmox VE recognizes none. */
  readonly ostype: string | null
  /** True if the file is not an archive. */
  readonly isBroken: boolean
  /** Total size of the files, in bytes. */
  readonly dataBytes: number
  /** Options that an OCI image sets. */
  readonly oci?: ImageConfig
}

/**
 * The archive with a volume id.
 * @throws PveError 500 if the node cannot use the storage, or the volume does not exist
 */
export function findArchive(world: World, volid: string, node: string): VolumeRecord {
  checkActivation(storageOnNode(world, volid.split(':', 1)[0]!, node), node)
  return findVolume(world, volid, node) ?? die(`volume '${volid}' does not exist`)
}

export function archiveContents({inside, size}: VolumeRecord): ArchiveContents {
  const facts = (typeof inside === 'object' && inside !== null && !Array.isArray(inside) ? inside : {}) as {
    readonly [key: string]: Json | undefined
  }
  const {ostype = 'debian', broken, oci, dataBytes} = facts
  const image = typeof oci === 'object' && oci !== null ? (oci as ArchiveContents['oci']) : undefined
  return {
    ostype: typeof ostype === 'string' ? ostype : null,
    isBroken: broken !== undefined && broken !== null && broken !== false,
    dataBytes: typeof dataBytes === 'number' ? dataBytes : Math.floor(size * UNPACKED_FACTOR),
    ...(image && {oci: image}),
  }
}

/** An archive to extract. */
export interface Source {
  readonly archive: VolumeRecord
  /** True if the container's file systems are large enough. */
  readonly hasRoom: boolean
}

/**
 * Extracts an archive, as far as the task log shows it.
 * @throws PveError 500 with the failed command if the file is not an archive, damaged, or too large
 */
export function unpack(
  world: World,
  {archive, hasRoom}: Source,
  vmid: number,
  config: GuestConfig,
  log: Log,
): ArchiveContents {
  const contents = archiveContents(archive)
  log(`extracting archive '${volumePath(world, archive)}'`)
  const errors = tarErrors(archive, hasRoom)
  if (errors.length > 0) {
    for (const line of errors) log(line)

    die(`command '${tarCommand(archive.volid, vmid, Number(config['unprivileged'] ?? 0) === 1)}' failed: exit code 2`)
  }

  const read = Math.ceil(contents.dataBytes / TAR_RECORD) * TAR_RECORD
  log(`Total bytes read: ${read} (${(read / MIB).toFixed(1)}MiB, 110MiB/s)`)
  return contents
}

function tarErrors(archive: VolumeRecord, hasRoom: boolean): readonly string[] {
  const fatal = 'tar: Error is not recoverable: exiting now'
  if (archiveContents(archive).isBroken) return ['tar: This does not look like a tar archive', fatal]

  const damage = damageLine(archive)
  if (damage?.endsWith('crc error')) return [damage, 'tar: Child returned status 1', fatal]
  if (damage !== undefined) return [damage, 'tar: Unexpected EOF in archive', 'tar: Unexpected EOF in archive', fatal]
  if (hasRoom) return []
  return ['tar: Cannot write: No space left on device', 'tar: Exiting with failure status due to previous errors']
}

function tarCommand(volid: string, vmid: number, unprivileged: boolean): string {
  const decompress = DECOMPRESSION.find(([pattern]) => pattern.test(volid))?.[1]
  return [
    ...(unprivileged ? ['lxc-usernsexec -m u:0:100000:65536 -m g:0:100000:65536 --'] : []),
    'tar xpf -',
    ...(decompress === undefined ? [] : [decompress]),
    '--totals --one-file-system -p --sparse --numeric-owner --acls --xattrs',
    "'--xattrs-include=user.*' '--xattrs-include=security.capability'",
    "'--warning=no-file-ignored' '--warning=no-xattr-write'",
    `-C /var/lib/lxc/${vmid}/rootfs --skip-old-files --anchored --exclude './dev/*'`,
  ].join(' ')
}
