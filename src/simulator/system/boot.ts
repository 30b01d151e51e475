import {parsePropertyString} from '../../domain/text/property-string.js'

import type {GuestRecord} from '../kernel/state.js'
import type {World} from '../kernel/world.js'

/** The start timeout of Debian's `networking.service`. */
const DHCP_SECONDS = 300

/** How far a running guest has booted, in the words of `systemctl is-system-running`. */
export function bootState(world: World, guest: GuestRecord): 'initializing' | 'running' | 'starting' {
  if (guest.run?.isBootStuck) return 'initializing'
  return dhcpSecondsLeft(world, guest) > 0 ? 'starting' : 'running'
}

/** How much longer the boot of a container waits for DHCP on a disconnected interface. */
export function dhcpSecondsLeft(world: World, {run}: GuestRecord): number {
  if (!run) return 0
  const isWaiting = Object.entries(run.config)
    .filter(([key]) => /^net\d+$/.test(key))
    .map(([, value]) => parsePropertyString(String(value)))
    .some((net) => net.get('link_down') === '1' && [net.get('ip'), net.get('ip6')].includes('dhcp'))
  return isWaiting ? world.secondsLeft(run.startedAt, DHCP_SECONDS) : 0
}
