import {startupGroups, type StartupDirection} from '../guest-config/startup-order.js'
import type {RecordedGuest} from './record.js'

/**
 * Groups the guests of all nodes into stages that start or stop together. The servers of storages start before all
 * others, each after the servers of its own disks. Within these layers, the startup order decides.
 */
export function powerStages(guests: readonly RecordedGuest[], direction: StartupDirection): RecordedGuest[][] {
  const layers: RecordedGuest[][] = []
  let servers = guests.filter(({serves}) => serves.length > 0)
  while (servers.length > 0) {
    const waiting = servers
    const free = waiting.filter((guest) => !waiting.some((server) => dependsOn(guest, server)))
    // Servers that hold each other's disks have no right order.
    const layer = free.length > 0 ? free : waiting
    layers.push(layer)
    servers = waiting.filter((guest) => !layer.includes(guest))
  }

  layers.push(guests.filter(({serves}) => serves.length === 0))
  const stages = layers
    .map((layer) => layer.map((guest) => ({guest, startup: guest.startup})))
    .flatMap((layer) => startupGroups(layer, 'start'))
    .map(({members}) => members.map(({guest}) => guest))
  return direction === 'start' ? stages : stages.toReversed()
}

/** True if a guest has a disk on a storage that another guest serves. */
export function dependsOn(guest: RecordedGuest, server: RecordedGuest): boolean {
  return guest.vmid !== server.vmid && guest.uses.some((storage) => server.serves.includes(storage))
}
