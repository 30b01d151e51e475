import type {GuestRecord, InstalledAgent, SystemState} from '../kernel/state.js'
import type {World} from '../kernel/world.js'

const IMAGE_SHUTDOWN_SECONDS = 4

/** The current contents of a guest's disk. */
export function systemOf(world: World, vmid: number): SystemState {
  return world.store.of('guests').get(vmid)?.behaviour?.system ?? {}
}

export function changeSystem(world: World, vmid: number, changes: SystemState): void {
  const guests = world.store.of('guests')
  guests.update(vmid, {behaviour: {...guests.get(vmid)?.behaviour, system: {...systemOf(world, vmid), ...changes}}})
}

/** The changes to a guest that bring its disk back to a snapshot. */
export function systemAt({behaviour, snapshots}: GuestRecord, snapshot: string): Pick<GuestRecord, 'behaviour'> {
  return behaviour?.system === undefined ? {} : {behaviour: {...behaviour, system: snapshots?.[snapshot]?.system ?? {}}}
}

/** Gives a VM the system of a cloud image, unless it already has one. */
export function installImage(world: World, vmid: number, agent: InstalledAgent | undefined): void {
  const guests = world.store.of('guests')
  if (!guests.has(vmid) || guests.get(vmid)?.behaviour) return

  guests.update(vmid, {behaviour: {shutdownSeconds: IMAGE_SHUTDOWN_SECONDS, ...(agent && {system: {agent}})}})
}
