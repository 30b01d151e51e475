import {parsePropertyString} from '../../domain/text/property-string.js'
import type {GuestRecord} from '../kernel/state.js'
import type {World} from '../kernel/world.js'

/** The start timeout of Debian's `networking.service`. */
const DHCP_SECONDS = 300
/** The timeout of `systemd-networkd-wait-online`. */
const WAIT_ONLINE_SECONDS = 120
/** The container types whose network Proxmox VE configures for systemd-networkd. */
const USES_NETWORKD = /^(?:archlinux|fedora|ubuntu)$/

type BootState = 'degraded' | 'initializing' | 'maintenance' | 'running' | 'starting'

/** How far a running guest has booted, in the words of `systemctl is-system-running`. */
export function bootState(world: World, guest: GuestRecord): BootState {
  if (guest.run?.isBootStuck) return guest.run.bootFault === 'emergency-mode' ? 'maintenance' : 'initializing'
  if (networkSecondsLeft(world, guest) > 0) return 'starting'
  return failedUnits(guest).length > 0 ? 'degraded' : 'running'
}

/** The failed systemd units of a running guest. Two of them fail in a healthy unprivileged container (seen on 9.2). */
export function failedUnits({config, run}: GuestRecord): string[] {
  return [
    ...(run?.bootFault === 'unit-fail' ? ['postgresql.service'] : []),
    ...(Number(config['unprivileged']) === 1 ? ['sys-kernel-debug.mount', 'systemd-modules-load.service'] : []),
  ]
}

/** The units in `activating (auto-restart)`. They are not failed, and do not make the system degraded. */
export function restartingUnits({run}: GuestRecord): string[] {
  return run?.bootFault === 'unit-crash-loop' ? ['postgresql.service'] : []
}

/** How much longer the boot of a container waits for a disconnected interface. */
export function networkSecondsLeft(world: World, {run}: GuestRecord): number {
  if (!run) return 0

  const disconnected = Object.entries(run.config)
    .filter(([key]) => /^net\d+$/.test(key))
    .map(([, value]) => parsePropertyString(String(value)))
    .filter((net) => net.get('link_down') === '1')
  if (USES_NETWORKD.test(String(run.config['ostype']))) {
    return disconnected.length > 0 && !run.skipsNetworkWait ? world.secondsLeft(run.startedAt, WAIT_ONLINE_SECONDS) : 0
  }

  const usesDhcp = disconnected.some((net) => [net.get('ip'), net.get('ip6')].includes('dhcp'))
  return usesDhcp ? world.secondsLeft(run.startedAt, DHCP_SECONDS) : 0
}

/** True for a container from an OCI image, which runs a program instead of an init system. */
export function hasEntryPoint({config}: GuestRecord): boolean {
  return (config['entrypoint'] ?? '/sbin/init') !== '/sbin/init'
}
