import type {Routes} from '../kernel/call.js'
import type {World} from '../kernel/world.js'
import {LocalManagers} from './local-manager.js'
import {managerRound} from './manager.js'

/** Seconds between the rounds of the local resource managers. The master runs in every second one. */
const ROUND_SECONDS = 5
const MASTER_SECONDS = 10

/**
 * Runs the HA managers of a cluster until the next reset. They are idle until there is a first resource. A stand-alone server has
 * none, unless HA was used on it before.
 * @param routes API handlers that start, stop and move guests
 */
export function startHighAvailability(world: World, routes: Routes): void {
  const locals = new LocalManagers(world, routes)
  world.clock.every(ROUND_SECONDS, () => {
    const manager = world.store.of('haManager').get('manager')
    if (world.meta.clusterName === undefined && !manager) return

    const hasWork =
      world.store.of('haResources').size > 0 ||
      Object.keys(manager?.services ?? {}).length > 0 ||
      manager?.disarm !== undefined ||
      // Requests for maintenance are carried out without resources, too.
      world.store.of('haQueue').size > 0 ||
      Object.values(manager?.nodes ?? {}).includes('maintenance')
    if (!hasWork && !manager) return

    const isDue =
      !manager ||
      world.clock.mode.kind === 'instant' ||
      (world.clock.now() - manager.timestamp) * world.clock.pace >= MASTER_SECONDS - 1
    // orders of this round are carried out in the next one
    locals.round()
    if (!hasWork || !isDue) return

    managerRound(world)
    locals.announce()
  })
}
