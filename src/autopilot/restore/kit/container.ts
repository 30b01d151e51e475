/** The recovery steps for backups that are on a disk of a deployed autopilot's container. */

import path from 'node:path'
import {deploymentOf} from '../../../config/deployments.js'
import type {AppEnvironment} from '../../../config/locations.js'
import {compact} from '../../../domain/compact.js'
import {defined} from '../../../domain/defined.js'
import {parseStorageId, readDisk, type DiskLine} from '../../../domain/device/disks.js'
import type {Guest} from '../../../domain/guest.js'
import type {StorageDefinition} from '../../../domain/storage/definition.js'
import {homelab, prose, runOn, type Prose} from '../../../domain/text/advice.js'
import {StorageRepository} from '../../../repositories/storage/storages.js'
import {BackupInventoryService} from '../../../services/backup/find.js'
import {backupsOf, firstBackupOfGuest} from '../../../services/backup/owners.js'
import {GuestService} from '../../../services/lookup/guests.js'
import type {Autopilot} from '../../core/autopilot.js'
import {isWithin} from '../../core/programs/paths.js'
import type {DestinationSettings} from '../../core/settings/settings.js'
import {localFolder} from '../../core/settings/target.js'
import {backupStorage} from '../../destinations/proxmox/storage-choice.js'
import {DEFAULT_CONTAINER, isDeployedLogin, readDisks, tokenOf} from '../../platforms/proxmox/deployed.js'
import {jobsOfGuest} from '../../platforms/proxmox/owning-job.js'
import {ClusterReads} from '../../platforms/proxmox/reads.js'
import type {KitContent} from './file.js'
import {storageSteps, type KitStep} from './storage-steps.js'

type KitContainer = NonNullable<KitContent['container']>

const MOUNT_POINT = '/mnt/autopilot'

/**
 * Describes the container that holds the kit's destination, or else the primary one. Undefined if the autopilot is not
 * deployed, or neither is a folder. Never fails: it leaves out what the login cannot see.
 */
export async function containerInKit(
  autopilot: Autopilot,
  environment: AppEnvironment,
  destination: DestinationSettings,
): Promise<KitContainer | undefined> {
  const {settings} = autopilot
  const folder = localFolder(destination.backup) ?? localFolder(settings.backup)
  const name = await containerName(autopilot, environment)
  if (folder === undefined || name === undefined) return undefined

  const pve = (await autopilot.cluster()).unwrapOr(undefined)
  const guest = await pve?.service(GuestService).find('lxc', name).unwrapOr(undefined)
  const disks = pve && guest && (await readDisks(pve, guest).unwrapOr(undefined))
  const planned = compact([settings.deploy?.mount]).map((mount) => readDisk('lxc', 'mp0', mount))
  const disk = diskWith(folder, disks ?? planned)
  return defined({
    name,
    vmid: guest && String(guest.vmid),
    storage: disk?.storage,
    volume: disks && disk?.volume,
    path: disk && path.posix.resolve('/', path.posix.relative(disk.mountPath ?? '/', folder)),
    backed_up_to: guest && (await backupStorageOf(autopilot, guest)),
  })
}

/** Says where the backups are, e.g. `the disk tank:subvol-104-disk-0 of the autopilot's container autopilot (104)`. */
export function kitDiskText({name, storage, vmid, volume}: KitContainer): string {
  const container = `the autopilot's container ${name}${vmid === undefined ? '' : ` (VMID ${vmid})`}`
  if (volume !== undefined) return `the disk ${volume} of ${container}`
  return storage === undefined ? `a disk of ${container}` : `the disk of ${container} on the storage ${storage}`
}

/** Returns the storages that the login can see. Empty if they cannot be read. */
export async function readStorages(autopilot: Autopilot): Promise<StorageDefinition[]> {
  const pve = (await autopilot.cluster()).unwrapOr(undefined)
  return (await pve?.repository(StorageRepository).list().unwrapOr([])) ?? []
}

/** Returns the steps that bring the container back with its disk, after the login to the new node. */
export function containerSteps(
  container: KitContainer,
  {hasExports, storages}: {readonly hasExports: boolean; readonly storages: readonly StorageDefinition[]},
): KitStep[] {
  const {backed_up_to: backups = 'STORAGE', name, vmid = 'VMID'} = container
  const restore = homelab`proxmox backup restore ${vmid} --vmid ${vmid}`
  return compact([
    ...storageSteps([...new Set(compact([container.storage, container.backed_up_to]))], storages),
    {
      why: `Restore the guests and the container from the storage that has their backups (on Windows or macOS, restore each one as in "${String(restore)}")`,
      command: homelab`autopilot recover --storage ${backups}`,
    },
    {
      why: 'Start the other guests, allow SSH to your hosts with ssh-copy-id, and take over the container',
      command: homelab`autopilot deploy ${name === DEFAULT_CONTAINER ? [] : [name]} --adopt ${vmid} --kit kit.yaml`,
    },
    hasExports && {
      why: 'Restore the users, permissions, pools and backup jobs',
      command: homelab`autopilot recover-settings`,
    },
    {why: 'Restore the folders and Docker services that were lost', command: homelab`autopilot recover`},
  ])
}

/**
 * Says how to reach the backups if the container cannot be restored.
 * @param kit the destination that the kit opens
 * @param copy the name of a destination outside the container, if there is one
 */
export function withoutContainer(container: KitContainer, kit: KitContent, copy?: string): Prose {
  const recover = homelab`autopilot recover --kit kit.yaml`
  if (kit.repository?.startsWith('/') === false) {
    return prose`If the container has no backup, or its disk is lost, recover from the copy at ${kit.destination} on a Linux machine: ${recover}`
  }

  const {path: inside = '/', storage = 'STORAGE', volume} = container
  const onNode = runOn('node')
  const preferred = copy === undefined ? '' : `prefer the copy at ${copy}, with its own kit. Otherwise `
  const start = `If the container has no backup, ${preferred}install homelab, restic and zstd on the node`
  if (volume !== undefined && parseStorageId(volume) === undefined) {
    return prose`${start}, and run there: ${homelab`autopilot recover --kit kit.yaml --from ${path.posix.join(volume, inside)}`}`
  }

  const find = volume === undefined ? prose`Find the VOLUME with "${onNode`pvesm list ${storage}`}". ` : ''
  const mount = onNode`mount --mkdir PATH ${MOUNT_POINT}`
  const from = homelab`autopilot recover --kit kit.yaml --from ${path.posix.join(MOUNT_POINT, inside.slice(1))}`
  return prose`${start}. ${find}"${onNode`pvesm path ${volume ?? 'VOLUME'}`}" prints the PATH of the disk. Mount it with "${mount}" (add --bind if PATH is a folder; on LVM, first run "${onNode`lvchange -ay PATH`}"). Then run on the node: ${from}`
}

async function containerName(
  {installation, settings}: Autopilot,
  environment: AppEnvironment,
): Promise<string | undefined> {
  const login = await installation.login()
  if (isDeployedLogin(login)) return login.slice(tokenOf('').length)

  const recorded = deploymentOf(environment, settings.file).unwrapOr(undefined)?.name
  return recorded ?? (settings.deploy?.mount === undefined ? undefined : DEFAULT_CONTAINER)
}

/** Returns the disk with the innermost mount point that contains a folder. */
function diskWith(folder: string, disks: readonly DiskLine[]): DiskLine | undefined {
  const depth = ({mountPath = '/'}: DiskLine): number => mountPath.length
  const containing = disks.filter(({kind, mountPath = '/'}) => kind !== 'unused' && isWithin(folder, mountPath))
  return containing.toSorted((a, b) => depth(b) - depth(a))[0]
}

/** Returns the storage of the container's newest backup, or else the one that is meant to get its backups. */
async function backupStorageOf(autopilot: Autopilot, guest: Guest): Promise<string | undefined> {
  const pve = (await autopilot.cluster()).unwrapOr(undefined)
  if (pve === undefined) return undefined

  const {backups} = await pve.service(BackupInventoryService).list().unwrapOr({backups: []})
  const newest = await firstBackupOfGuest(pve, guest, backupsOf(backups, [guest]))
  if (newest !== undefined) return newest.backup.storage

  // The deployed token sees the backups only of the guests that it backs up itself.
  const reads = ClusterReads.of(pve)
  const [job] = await jobsOfGuest(reads, guest).unwrapOr([])
  return job?.storage ?? backupStorage(reads, autopilot.settings.backup, guest).unwrapOr(undefined)
}
