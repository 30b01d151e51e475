import {volumeKey, type GuestRecord, type VolumeRecord} from '../kernel/state.js'
import type {World} from '../kernel/world.js'
import {findVolume, storageConfig} from '../storage/volumes.js'
import {Figures} from '../views/node-figures.js'
import {mountPoints} from './mount-points.js'

const TABLE_SHARE = 1 / 64

/** Marks new volumes on LVM-thin, whose inode tables ext4 writes only while they are mounted. */
export function deferInodeTables(world: World, volumes: readonly VolumeRecord[]): void {
  const thin = volumes.filter(({storage}) => storageConfig(world, storage).type === 'lvmthin')
  for (const volume of thin) world.store.of('volumes').update(volumeKey(volume), {tableBytes: 0})
}

/** Writes the deferred tables of a container that has started. This can fill a pool without an error. */
export function writeInodeTables(world: World, {config, node}: GuestRecord): void {
  for (const [, {type, volume: volid}] of mountPoints(config)) {
    const volume = type === 'volume' ? findVolume(world, volid, node) : undefined
    if (volume?.tableBytes !== 0) continue

    const {avail} = new Figures(world).storage(storageConfig(world, volume.storage), node)
    world.store.of('volumes').update(volumeKey(volume), {tableBytes: Math.min(avail, volume.size * TABLE_SHARE)})
  }
}
