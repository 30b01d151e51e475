import {removeFromJobs} from '../backup/job-options.js'
import {withConfigLock} from '../guest/config-lock.js'
import {checkLock, checkProtection, checkWritable, isTemplate} from '../guest/guests.js'
import {removeAccess} from '../guest/references.js'
import {awaitDiskRemoval} from '../guest/storage-lock.js'
import type {Call} from '../kernel/call.js'
import {die, errorText, paramError} from '../kernel/pve-error.js'
import {volumeKey, type GuestRecord, type VolumeRecord} from '../kernel/state.js'
import type {World} from '../kernel/world.js'
import {scanImages} from '../storage/content.js'
import {storageType} from '../storage/types.js'
import {parseVolumeName, splitVolid} from '../storage/volume-name.js'
import {pathOf} from '../storage/volume-path.js'
import {findVolume, freeVolume, isBaseVolume, linkedClonesOf} from '../storage/volumes.js'
import {ownVolumes} from './disk/disks.js'
import {drivesOf, isPlainCdrom, unusedOf} from './disk/drives.js'
import {loadVm} from './vm.js'

const DESTROY_SECONDS = 0.5

/** Deletes a VM with its disks (docs/proxmox/guests.md, "Deleting"). */
export function destroyQemu(call: Call): string {
  const {world, node, vmid} = call
  const skiplock = call.flag('skiplock') ?? false
  if (skiplock && !call.isRootPam) paramError({skiplock: 'Only root may use this option.'})

  const early = loadVm(world, node, vmid)
  const purge = call.flag('purge') ?? false
  const haManaged = world.store.of('haResources').has(`vm:${vmid}`)
  if (haManaged && !purge) die(`unable to remove VM ${vmid} - used in HA resources and purge parameter not set.`)

  checkProtection(early, `can't remove VM ${vmid}`)
  if (!purge) checkReplication(world, vmid)

  checkStopped(early)
  return call.startTask('qmdestroy', vmid, (task) =>
    withConfigLock(world, {node, vmid}, {task}, async () => {
      const guest = loadVm(world, node, vmid)
      checkStopped(guest)
      checkProtection(guest, `can't remove VM ${vmid}`)
      if (!skiplock) checkLock(guest)
      if (isTemplate(guest)) checkBases(world, guest)

      checkWritable(world, 'qemu', node, vmid, task.upid)
      await task.sleep(DESTROY_SECONDS)
      for (const text of missingDisks(world, guest)) task.log(text)

      for (const volume of volumesToFree(world, guest, call.flag('destroy-unreferenced-disks') ?? false)) {
        try {
          await awaitDiskRemoval(world, task, volume.storage)
          freeOwn(world, volume)
        } catch (error) {
          if (task.signal.aborted) throw error

          task.warn(`Could not remove disk '${volume.volid}', check manually: ${errorText(error)}`)
        }
      }

      world.store.of('guests').delete(vmid)
      forget(world, vmid, purge)
    }),
  )
}

function checkStopped(guest: GuestRecord): void {
  if (guest.run) die(`VM ${guest.vmid} is running - destroy failed`)
}

function checkReplication(world: World, vmid: number): void {
  const jobs = [...world.store.of('replication').keys()].filter((id) => id.startsWith(`${vmid}-`))
  if (jobs.length > 0) die(`There is a replication job '${jobs[0]}' for guest '${vmid}' - Please remove that first.`)
}

/** Refuses to delete a template with linked clones. */
function checkBases(world: World, guest: GuestRecord): void {
  for (const volume of ownVolumes(world, guest.node, guest.vmid, guest.config)) {
    if (isBaseVolume(volume) && linkedClonesOf(world, volume).length > 0) {
      die(`base volume '${volume.volid}' is still in use by linked cloned`)
    }
  }
}

function freeOwn(world: World, volume: VolumeRecord): void {
  if (isBaseVolume(volume) && linkedClonesOf(world, volume).length > 0) {
    die(`base volume '${volume.volid}' is still in use by linked clones`)
  }

  freeVolume(world, volumeKey(volume))
}

/** Messages of the storages about missing disks. */
function missingDisks(world: World, {config, node, vmid}: GuestRecord): readonly string[] {
  const files = [
    ...drivesOf(config)
      .filter(([, drive]) => !isPlainCdrom(drive))
      .map(([, {file}]) => file),
    ...unusedOf(config).map(([, file]) => file),
  ]
  return files.flatMap((file) => {
    const volid = splitVolid(file)
    const storage = volid && world.store.of('storages').get(volid.storage)
    if (!storage || findVolume(world, file, node)) return []

    const name = parseVolumeName(storage, volid.volname)
    // disks of other guests are kept
    if (name.vmid !== vmid) return []
    return storageType(storage.type).layout === 'file'
      ? [`disk image '${pathOf(storage, name)}' does not exist`]
      : [`Could not remove disk '${file}', check manually: no such volume '${file}'`]
  })
}

function volumesToFree(world: World, guest: GuestRecord, unreferenced: boolean): readonly VolumeRecord[] {
  const named = new Map<string, VolumeRecord>()
  const configs = [guest.config, ...Object.values(guest.snapshots ?? {}).map(({config}) => config)]
  for (const config of configs) {
    for (const volume of ownVolumes(world, guest.node, guest.vmid, config)) named.set(volumeKey(volume), volume)
  }

  for (const value of Object.values(guest.pending ?? {})) {
    if (value === null) continue

    for (const volume of ownVolumes(world, guest.node, guest.vmid, {unused0: value})) {
      named.set(volumeKey(volume), volume)
    }
  }

  if (unreferenced) {
    for (const volume of scanImages(world, guest.node, guest.vmid)) named.set(volumeKey(volume), volume)
  }

  return [...named.values()]
}

/**
 * Removes references to the VM: always its ACL entries, firewall and pool membership; with `purge` also those in backup and
 * replication jobs and in HA.
 */
function forget(world: World, vmid: number, purge: boolean): void {
  const {store} = world
  removeAccess(world, 'qemu', vmid)
  if (!purge) return

  store.of('haResources').delete(`vm:${vmid}`)
  for (const id of [...store.of('replication').keys()]) {
    if (id.startsWith(`${vmid}-`)) store.of('replication').delete(id)
  }

  removeFromJobs(store, vmid)
}
