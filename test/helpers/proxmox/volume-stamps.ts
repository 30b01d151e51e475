import {backupContents} from '../../../src/simulator/guest/backup-contents.js'
import {volumeKey, type VolumeRecord} from '../../../src/simulator/kernel/state.js'
import type {World} from '../../../src/simulator/kernel/world.js'
import {findVolume, freeVolume} from '../../../src/simulator/storage/volumes.js'
import {DISK_KEY, volumeOf} from '../../../src/simulator/views/disks.js'

type Stamps = Record<string, string>

/** Follows the data on simulated volumes by their stamps, because the names of volumes are reused. */
export class VolumeStamps {
  constructor(private readonly world: World) {}

  /** The stamps of a guest's existing volumes by slot, including `unusedN`. Empty if the guest is gone. */
  bySlot(vmid: number): Stamps {
    return stampsOf([...this.slots(vmid)])
  }

  /** The stamps of all disks with a VMID by volume id, whether or not a configuration names them. */
  byVolume(vmid: number): Stamps {
    return stampsOf(this.owned(vmid).map((volume) => [volume.volid, volume]))
  }

  /** The stamps in each backup of a guest by slot, oldest backup first. */
  inBackups(vmid: number): Stamps[] {
    return this.owned(vmid)
      .filter(({content}) => content === 'backup')
      .sort((a, b) => a.ctime - b.ctime)
      .map((backup) => stampsOf(Object.entries(backupContents(backup)?.disks ?? {})))
  }

  /** Imitates new data on the volumes in some slots. */
  write(vmid: number, stamps: Stamps): void {
    for (const [slot, stamp] of Object.entries(stamps)) {
      const volume = this.slots(vmid).get(slot)
      if (!volume) throw new Error(`guest ${vmid} has no volume in ${slot}`)

      this.world.store.of('volumes').update(volumeKey(volume), {stamp})
    }
  }

  /** Removes the configuration of a guest and its volumes, except those in the `surviving` slots. */
  loseGuest(vmid: number, surviving: readonly string[]): void {
    for (const [slot, volume] of this.slots(vmid)) {
      if (volume.vmid === vmid && !surviving.includes(slot)) freeVolume(this.world, volumeKey(volume))
    }

    this.world.store.of('guests').delete(vmid)
  }

  private owned(vmid: number): VolumeRecord[] {
    return [...this.world.store.of('volumes').values()].filter((volume) => volume.vmid === vmid)
  }

  private slots(vmid: number): Map<string, VolumeRecord> {
    const volumes = new Map<string, VolumeRecord>()
    const guest = this.world.store.of('guests').get(vmid)
    if (!guest) return volumes

    for (const [slot, value] of Object.entries(guest.config)) {
      const volume = DISK_KEY.test(slot) && findVolume(this.world, volumeOf(value) ?? '', guest.node)
      if (volume) volumes.set(slot, volume)
    }

    return volumes
  }
}

function stampsOf(entries: readonly (readonly [string, {readonly stamp?: string}])[]): Stamps {
  const stamps: Stamps = {}
  for (const [key, {stamp}] of entries) {
    if (stamp !== undefined) stamps[key] = stamp
  }

  return stamps
}
