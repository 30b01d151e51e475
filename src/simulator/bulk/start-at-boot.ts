import {Call} from '../kernel/call.js'
import type {World} from '../kernel/world.js'
import {startAll} from './bulk-actions.js'

/** Starts the guests of a node after it has booted, like the service pve-guests. */
export function startGuestsAtBoot(world: World): void {
  world.onBoot = (node) => {
    const path = {method: 'POST', template: '/nodes/{node}/startall'} as const
    const start = (): void => {
      if (world.node(node).power !== 'on') return

      startAll(new Call({...path, params: {node}, raw: {node}, user: 'root@pam', via: node, node, world}))
    }

    const delay = Number(world.store.of('nodeConfig').get(node)?.['startall-onboot-delay'] ?? 0)
    if (delay > 0) world.clock.after(delay, start)
    else start()
  }
}
