import {ok, type ResultAsync} from 'neverthrow'
import {readDisk, type DiskLine} from '../../../domain/device/disks.js'
import type {Failure} from '../../../domain/failure.js'
import {isDiskKey} from '../../../domain/guest-config/keys.js'
import type {Guest} from '../../../domain/guest.js'
import {homelab, prose, type Prose} from '../../../domain/text/advice.js'
import {GuestRepository} from '../../../repositories/guest/guests.js'
import type {Pve} from '../../../repositories/pve.js'
import {isWithin} from '../../core/programs/paths.js'
import {nameList} from '../../core/settings/notification.js'
import type {AutopilotSettings} from '../../core/settings/settings.js'
import {isInCluster, storesFiles} from '../../core/settings/target.js'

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

/** Returns the disks of a guest. Fails with the API's error, such as `unreachable`. */
export function readDisks(pve: Pve, guest: Guest): ResultAsync<DiskLine[], Failure> {
  const config = pve.repository(GuestRepository).config(guest)
  return config.map((values) => {
    const keys = Object.keys(values).filter((key) => isDiskKey(guest.type, key))
    return keys.map((key) => readDisk(guest.type, key, String(values[key])))
  })
}
