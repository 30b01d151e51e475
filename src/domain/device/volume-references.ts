import type {GuestSettings} from '../guest-config/pending.js'
import type {GuestType} from '../guest.js'
import {ownerOf} from './deletion.js'
import {listGuestDisks} from './disks.js'

/** A line of a guest's configuration, or of one of its snapshots, that names a volume. */
export interface VolumeReference {
  readonly key: string
  /** A volume ID, or a path on the node. */
  readonly volume: string
  readonly snapshot?: string
}

/** The volumes in a configuration: current, pending and unused disks, and saved RAM. */
export function referencesIn(type: GuestType, settings: GuestSettings): VolumeReference[] {
  const references: VolumeReference[] = []
  for (const {key, next, volume} of listGuestDisks(type, settings)) {
    references.push({key, volume})
    if (next !== undefined && next.volume !== volume) references.push({key, volume: next.volume})
  }

  const {vmstate} = settings.now
  if (vmstate !== undefined) references.push({key: 'vmstate', volume: vmstate})
  return references
}

/** True if a reference names a volume by its ID, or a guest disk by a path such as `/tank/subvol-9999-disk-0/media`. */
export function refersTo({volume: named}: VolumeReference, volume: string): boolean {
  if (!named.startsWith('/') || ownerOf(volume) === undefined) return named === volume
  return named.split('/').includes(volume.split(/[/:]/).at(-1)!)
}
