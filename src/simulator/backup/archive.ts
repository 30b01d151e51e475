import {dictionary} from '../../domain/dictionary.js'
import {parseSize} from '../../domain/text/size.js'
import {backupInside} from '../guest/backup-contents.js'
import {withOptions} from '../guest/guests.js'
import {die} from '../kernel/pve-error.js'
import type {GuestRecord, VolumeRecord} from '../kernel/state.js'
import type {World} from '../kernel/world.js'
import {writtenBytes} from '../storage/space.js'
import {contentDirectory} from '../storage/volume-name.js'
import {findVolume} from '../storage/volumes.js'
import {isShared} from '../views/node-figures.js'
import type {Destination} from './destination.js'
import type {GuestVolume} from './guest-volumes.js'
import type {JobOptions} from './job-options.js'
import {archiveTime} from './local-time.js'
import type {Disk} from './save-disks.js'

/** Size of an archive without data, in bytes, and the share of data that is left after compression. */
const ARCHIVE_BYTES = 28_000
const PLAIN_ARCHIVE_BYTES = 150_000
const COMPRESSED = 0.5
const EXTENSIONS = dictionary<string>({gzip: '.gz', lzo: '.lzo', zstd: '.zst', '1': '.lzo', '0': ''})

/** Where and how a node writes archives. */
export interface ArchiveTarget {
  readonly world: World
  readonly node: string
  readonly options: JobOptions
  readonly destination: Destination
}

/** Size, written bytes and stamp of a guest's volume. @throws PveError 500 if it does not exist */
export function measure(world: World, node: string, {key, size, volid}: GuestVolume): Disk {
  // vzdump reads a passed-through disk like a volume (`prepare` in PVE/VZDump/QemuServer.pm).
  if (volid.startsWith('/')) return {key, size: parseSize(size).unwrapOr(0), data: 0}

  const volume = findVolume(world, volid, node) ?? die(`volume '${volid}' does not exist`)
  return {
    key,
    size: volume.size,
    data: writtenBytes(world, volume),
    ...(volume.stamp !== undefined && {stamp: volume.stamp}),
  }
}

/** The record of a backup made at `ctime` (epoch seconds). The caller stores it. */
export function newArchive(
  target: ArchiveTarget,
  guest: GuestRecord,
  disks: readonly Disk[],
  ctime: number,
): VolumeRecord {
  const {world, node, destination} = target
  const {storage} = destination
  const key = storage?.config['encryption-key']
  const {name, format} = archiveName(target, guest, ctime)
  const data = disks.reduce((sum, disk) => sum + disk.data, 0)
  const size = Math.floor(
    format === 'vma' || format === 'tar' ? PLAIN_ARCHIVE_BYTES + data : ARCHIVE_BYTES + data * COMPRESSED,
  )
  return {
    volid: `${storage?.storage ?? ''}:backup/${name}`,
    storage: storage?.storage ?? '',
    ...((!storage || !isShared(storage)) && {node}),
    content: 'backup',
    format,
    // A backup server lists the size of a container's files before compression.
    size: format === 'pbs-ct' ? ARCHIVE_BYTES + data : size,
    used: size,
    ctime,
    vmid: guest.vmid,
    ...(key !== undefined && {encrypted: String(key)}),
    ...(storage?.verifyNew && {verification: 'ok'}),
    inside: backupInside({
      type: guest.type,
      vmid: guest.vmid,
      config: withOptions(guest.config, {lock: undefined, parent: undefined}),
      disks: Object.fromEntries(disks.map(({key, data: used, ...disk}) => [key, {...disk, used}])),
      ...firewallOf(world, guest),
      ...(guest.behaviour && {behaviour: guest.behaviour}),
    }),
  }
}

/** True for a Proxmox Backup Server. */
export const isServer = ({storage}: Destination): boolean => storage?.type === 'pbs'

/** The archive's name contains the guest and the time; on a backup server the group and the time in UTC. */
export function archiveName(
  {world, node, options, destination}: ArchiveTarget,
  guest: GuestRecord,
  ctime: number,
): {readonly name: string; readonly path: string; readonly format: string} {
  const {storage, dumpdir} = destination
  if (isServer(destination)) {
    const kind = guest.type === 'qemu' ? 'vm' : 'ct'
    const name = `${kind}/${guest.vmid}/${new Date(ctime * 1000).toISOString().replace(/\.\d+Z$/, 'Z')}`
    return {name, path: name, format: `pbs-${kind}`}
  }

  const compress = String(options['compress'] ?? '0')
  const format = `${guest.type === 'qemu' ? 'vma' : 'tar'}${EXTENSIONS[compress] ?? ''}`
  const name = `vzdump-${guest.type}-${guest.vmid}-${archiveTime(ctime, world.node(node).timezone)}.${format}`
  return {name, path: `${storage ? contentDirectory(storage, 'backup') : dumpdir}/${name}`, format}
}

function firewallOf(world: World, guest: GuestRecord) {
  const firewall = world.store.of('firewall').get(`${guest.type}/${guest.vmid}`)
  return firewall ? {firewall} : {}
}
