import type {BackupContents} from '../guest/backup-contents.js'
import {volumeKey, type GuestConfig, type VolumeRecord} from '../kernel/state.js'
import type {World} from '../kernel/world.js'
import {DISK_KEY, volumeOf} from '../views/disks.js'
import {findVolume} from './volumes.js'

interface Guest {
  readonly node: string
  readonly config: GuestConfig
}

/**
 * Gives the volumes of a restored guest the stamps of the saved ones. A volume that the restore has not `created` holds a
 * mixture of its own files and the saved ones, so it gets `OWN+SAVED`.
 */
export function restoreStamps(
  world: World,
  guest: Guest,
  {disks}: BackupContents,
  created: readonly VolumeRecord[],
): void {
  for (const [slot, volume] of attachedVolumes(world, guest)) {
    const saved = disks[slot]?.stamp
    if (saved === undefined) continue

    const isNew = created.some(({volid}) => volid === volume.volid)
    world.store.of('volumes').update(volumeKey(volume), {stamp: isNew ? saved : `${volume.stamp}+${saved}`})
  }
}

/** Remembers the stamps of a guest's volumes for a new snapshot, including those that backups leave out. */
export function saveStamps(world: World, guest: Guest, snapshot: string): void {
  for (const volume of attachedVolumes(world, guest).values()) {
    const snapshotStamps = {...volume.snapshotStamps, [snapshot]: volume.stamp}
    world.store.of('volumes').update(volumeKey(volume), {snapshotStamps})
  }
}

/** Gives the volumes of a guest that was rolled back the stamps that they had at the snapshot. */
export function rewindStamps(world: World, guest: Guest, snapshot: string): void {
  for (const volume of attachedVolumes(world, guest).values()) {
    const stamp = volume.snapshotStamps?.[snapshot]
    if (stamp !== undefined) world.store.of('volumes').update(volumeKey(volume), {stamp})
  }
}

function attachedVolumes(world: World, {config, node}: Guest): Map<string, VolumeRecord> {
  const volumes = new Map<string, VolumeRecord>()
  for (const [slot, value] of Object.entries(config)) {
    if (!DISK_KEY.test(slot) || slot.startsWith('unused')) continue

    const volume = findVolume(world, volumeOf(value) ?? '', node)
    if (volume?.stamp !== undefined) volumes.set(slot, volume)
  }

  return volumes
}
