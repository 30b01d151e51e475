import {err, ok, okAsync, safeTry, type ResultAsync} from 'neverthrow'
import {DEPLOYED_TAG} from '../../../domain/backup/autopilot-disk.js'
import {compact} from '../../../domain/compact.js'
import {ownerOf} from '../../../domain/device/deletion.js'
import {readDisk, type DiskLine} from '../../../domain/device/disks.js'
import {fail, type Failure} from '../../../domain/failure.js'
import type {Guest} from '../../../domain/guest.js'
import {homelab, prose, type Prose} from '../../../domain/text/advice.js'
import {ConfigRepository} from '../../../repositories/guest/config.js'
import type {Pve} from '../../../repositories/pve.js'
import {NodeStorageRepository} from '../../../repositories/storage/node-storages.js'
import {Inventory} from '../../../services/lookup/inventory.js'
import {isWithin} from '../../core/programs/paths.js'
import {nameList} from '../../core/settings/notification.js'
import type {AutopilotSettings} from '../../core/settings/settings.js'
import {destinationsOf, isInCluster, localFolder, storesFiles} from '../../core/settings/target.js'
import {readDisks} from '../../platforms/proxmox/deployed.js'
import {isSecretsVolume} from '../../platforms/proxmox/secrets-volume.js'
import {shortList} from './grant-text.js'

/** True for a mount point that may hold backups. */
export const isBackupDisk = (disk: DiskLine): boolean => disk.kind === 'mount' && !isSecretsVolume(disk)

/**
 * Returns a warning if the autopilot's container would have no destination or no disk for its file backups.
 * @param mounts the `--mount` values, which apply only to a new container
 */
export async function backupDiskWarning(
  pve: Pve,
  {backup, services}: AutopilotSettings,
  existing: Guest | undefined,
  mounts: readonly string[],
): Promise<Prose | undefined> {
  const names = services.filter((service) => service.backup && !isInCluster(service)).map(({name}) => name)
  if (names.length === 0 || backup.repository !== undefined) return undefined

  const {root = '/mnt/backups'} = backup
  const addDisk =
    existing === undefined
      ? `To give the container a disk, add --mount STORAGE:SIZE,mp=${root}`
      : `The container needs a mount point at ${root}, and --mount does not change an existing container`
  if (!storesFiles(backup)) {
    return prose`${nameList(names)} cannot be backed up without a destination. ${addDisk}. Set backup.root to that folder: ${homelab`autopilot edit`}`
  }

  const planned = mounts.map((mount) => readDisk('lxc', 'mp0', mount))
  const disks = existing === undefined ? ok(planned) : await readDisks(pve, existing)
  if (disks.isErr()) return undefined
  if (disks.value.some(({mountPath = '/'}) => mountPath !== '/' && isWithin(root, mountPath))) return undefined
  return `the backups of ${nameList(names)} will go to the container's root disk, and may fill it. ${addDisk}`
}

/**
 * Sets `protection` if the container holds backups, because deleting it would erase them. Fails with the API's error.
 * @param isAdopted also turns `onboot` on, which a recovery and `deploy --remove` turn off
 */
export function keepContainer(
  pve: Pve,
  settings: AutopilotSettings,
  container: Guest,
  isAdopted: boolean,
): ResultAsync<unknown, Failure> {
  const hasFolder = destinationsOf(settings).some(({backup}) => localFolder(backup) !== undefined)
  return readDisks(pve, container).andThen((disks) => {
    const holdsBackups = hasFolder || disks.some((disk) => isBackupDisk(disk))
    if (!holdsBackups && !isAdopted) return okAsync()

    const values = {...(holdsBackups && {protection: '1'}), ...(isAdopted && {onboot: '1'})}
    return pve.repository(ConfigRepository).change(container, `configure ${container.name}`, values)
  })
}

/**
 * Lifts the container's protection for its deletion, and restores it if that fails.
 * @param options.remains true if `change` does not delete the container, so that it is always protected again
 */
export function withoutProtection(
  pve: Pve,
  container: Guest,
  change: () => ResultAsync<unknown, Failure>,
  {remains = false} = {},
): ResultAsync<unknown, Failure> {
  const configs = pve.repository(ConfigRepository)
  const set = (protection: string) => configs.change(container, `configure ${container.name}`, {protection})
  return configs.settings(container).andThen(({now}) => {
    if (now['protection'] !== '1') return change()
    return set('0')
      .andThen(() => change().orElse((failed) => set('1').andThen(() => err(failed))))
      .andThen(() => (remains ? set('1') : ok(undefined)))
  })
}

/**
 * Checks a new container's disks against those of earlier autopilots. If one may still exist, returns a warning, or
 * fails with `refused` if only `deploy.mount` asks for the new disk. Also fails if a storage cannot be listed.
 * @param typed the `--mount` values
 */
export function checkOldDisks(
  pve: Pve,
  {deploy}: AutopilotSettings,
  typed: readonly string[] | undefined,
): ResultAsync<Prose | undefined, Failure> {
  const mounts = compact([...(typed ?? []), deploy?.mount])
  const storages = compact(mounts.map((mount) => readDisk('lxc', 'mp0', mount).storage))
  return oldDisks(pve, storages).andThen((volumes) => {
    if (volumes.length === 0) return ok(undefined)

    const message = `the new backup disk would be empty, and the backups of an earlier autopilot may still be on ${shortList(volumes)}`
    if (typed !== undefined) return ok(message)

    const vmid = (volumes.length === 1 ? ownerOf(volumes[0]!) : undefined) ?? 'VMID'
    return fail('refused', message, {
      hint: prose`To keep them, restore that container if it is gone: ${homelab`proxmox backup restore ${vmid} --vmid ${vmid}`}. Then: ${homelab`autopilot deploy --adopt ${vmid}`}. If it has no backup, see your recovery kit. To create a new disk anyway, add --mount ${mounts[0]}`,
      details: {volumes},
    })
  })
}

/**
 * Returns a warning if a restored container has a volume that it does not mount. Proxmox VE's own restore gives it an
 * empty backup disk, and leaves the old one beside it. Says nothing if the volumes cannot be read.
 */
export async function detachedDiskWarning(pve: Pve, container: Guest): Promise<Prose | undefined> {
  const disks = await readDisks(pve, container).unwrapOr([])
  const mounted = disks.filter(({kind}) => kind !== 'unused').map(({volume}) => volume)
  const volumes = await oldDisks(pve, compact(disks.map(({storage}) => storage))).unwrapOr([])
  const detached = volumes.filter((volume) => ownerOf(volume) === container.vmid && !mounted.includes(volume))
  if (detached.length === 0) return undefined

  const command = homelab`proxmox lxc disk attach --help`
  return prose`the container does not mount ${shortList(detached)}, which may hold its backups. Attach that disk in place of the empty one first. To see how: ${command}`
}

/** Lists the guest volumes on these storages that their guest does not use, or that belong to another autopilot. */
function oldDisks(pve: Pve, names: readonly string[]): ResultAsync<string[], Failure> {
  if (names.length === 0) return okAsync([])

  return safeTry(async function* () {
    const {guests, storages} = yield* pve.repository(Inventory).resources()
    const found = new Set<string>()
    for (const {available, node, storage} of storages) {
      if (!available || !names.includes(storage)) continue

      for (const {volume} of yield* pve.repository(NodeStorageRepository).volumes(node, storage)) {
        if (/(?:subvol|vm)-\d+-disk-\d+(?:\.raw|\.subvol)?$/.test(volume)) found.add(volume)
      }
    }

    const old: string[] = []
    for (const volume of found) {
      const owner = guests.find(({vmid}) => vmid === ownerOf(volume))
      if (owner === undefined || (await isOldDiskOf(pve, owner, volume))) old.push(volume)
    }

    return ok(old)
  })
}

/** A new guest may have got the VMID of the lost container. It then owns the volume, but does not use it. */
function isOldDiskOf(pve: Pve, owner: Guest, volume: string): Promise<boolean> {
  return readDisks(pve, owner)
    .map((disks) => disks.find((disk) => disk.volume === volume))
    .map(
      (disk) =>
        disk === undefined || (owner.tags.includes(DEPLOYED_TAG) && disk.kind !== 'rootfs' && !isSecretsVolume(disk)),
    )
    .unwrapOr(false)
}
