import fs from 'node:fs'
import path from 'node:path'
import type {Choice} from '../../../cli/terminal/questions.js'
import {freeBytes} from '../../../config/process/disk-space.js'
import {compact} from '../../../domain/compact.js'
import type {NodeStorage} from '../../../domain/storage/storage.js'
import {formatSize} from '../../../domain/text/size.js'
import {Inventory} from '../../../services/lookup/inventory.js'
import type {Autopilot} from '../../core/autopilot.js'
import {DISK_FOLDER, isFolderResponsive, mountedDisks, mountTable} from '../../core/backup-folder.js'
import {isWithin} from '../../core/programs/paths.js'
import {destinationsOf, isInCluster} from '../../core/settings/target.js'
import {checkFolderWritable, isSameDisk} from './folders.js'

const SYSTEM_MOUNT = /^\/(?:boot|dev|efi|etc|proc|run(?!\/media\/)|snap|sys|usr|var)(?:\/|$)/

/**
 * Returns the mount point and free bytes of each disk or share other than the system disk, most free space first.
 * @param mounts the contents of /proc/mounts
 */
export async function dataDisks(mounts = mountTable()): Promise<{point: string; free: number}[]> {
  const disks: {point: string; free: number}[] = []
  for (const point of mountedDisks(mounts)) {
    if (SYSTEM_MOUNT.test(point) || !(await isFolderResponsive(point))) continue

    const free = freeBytes(point)
    // Containers also mount single files.
    if (free === undefined || !fs.existsSync(`${point}/`)) continue
    if (['/', ...disks.map((disk) => disk.point)].some((other) => isSameDisk(point, other))) continue

    disks.push({point, free})
  }

  return disks.sort((a, b) => b.free - a.free)
}

/**
 * Returns a choice of a backup folder for each of the `dataDisks`.
 * @param used the addresses of the existing destinations, whose disks cannot be chosen again
 */
export async function diskChoices(used: readonly string[], mounts = mountTable()): Promise<Choice[]> {
  const disks = await dataDisks(mounts)
  if (disks.length === 0) return [{value: 'no-disk', text: 'A second disk', obstacle: 'none is mounted'}]

  // One disk may be mounted inside another. Comparing devices instead of paths would hang on an unreachable share.
  const deepestFirst = mountedDisks(mounts).sort((a, b) => b.length - a.length)
  const usedDisks = used.map((address) => deepestFirst.find((point) => isWithin(address, point)))
  return disks.map(({free, point}) => {
    const folder = path.join(point, DISK_FOLDER)
    const unwritable = checkFolderWritable(folder).isOk() ? undefined : 'not writable'
    const obstacle = usedDisks.includes(point) ? 'mount point already used for backups' : unwritable
    return {value: folder, text: `${point}  ${formatSize(free)} free`, details: `in ${folder}`, obstacle}
  })
}

/** Returns a choice for each Proxmox storage that can hold backups and survives the loss of a node. */
export function storageChoices(storages: readonly NodeStorage[], except: string | undefined): Choice[] {
  const usable = storages.filter(
    ({available, content, shared, storage, type}) =>
      available && content.includes('backup') && (shared || type === 'pbs') && storage !== except,
  )
  const byName = new Map(usable.map((storage) => [storage.storage, storage]))
  return [...byName.values()].map(({storage, totalBytes = 0, usedBytes = 0}) => ({
    value: storage,
    text: `Proxmox storage ${storage}  ${formatSize(totalBytes - usedBytes)} free`,
    details: 'holds only VMs and containers',
  }))
}

/** Returns the Proxmox storages and the disks that `autopilot add copy` offers. */
export async function copyChoices(autopilot: Autopilot): Promise<Choice[]> {
  const used = compact(destinationsOf(autopilot.settings).map(({backup}) => backup.repository ?? backup.root))
  return [...(await copyStorages(autopilot)), ...(await diskChoices(used))]
}

/** Returns the choices of Proxmox storages for copies; empty without guests, or if the cluster is unreachable. */
async function copyStorages(autopilot: Autopilot): Promise<Choice[]> {
  const {backup, services} = autopilot.settings
  if (!services.some((service) => isInCluster(service))) return []

  const found = await (await autopilot.cluster()).asyncAndThen((pve) => pve.repository(Inventory).resources())
  return found.isOk() ? storageChoices(found.value.storages, backup.storage ?? backup.fallbackStorage) : []
}
