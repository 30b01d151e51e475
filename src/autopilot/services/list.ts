import type {ServiceSettings} from '../settings/settings.js'
import {clusterExport} from './cluster-export.js'
import {compose} from './compose.js'
import {esxi} from './esxi.js'
import {generic} from './generic.js'
import {lxc, vm} from './guest.js'
import {host} from './host.js'
import type {ServiceKind} from './kind.js'
import {libvirt} from './libvirt.js'
import {pluginGuest} from './plugin-guest.js'
import {plugin} from './plugin.js'
import {systemd} from './systemd.js'
import {unraid} from './unraid/server.js'

/** All service types, in the order in which `autopilot init` offers and discovers them. */
export const SERVICES: readonly ServiceKind[] = [
  vm,
  lxc,
  host,
  unraid,
  compose,
  libvirt,
  esxi,
  systemd,
  generic,
  plugin,
  pluginGuest,
]

/**
 * Returns the implementation of a service's type, such as `docker`. If the service runs on a NAS system such as Unraid,
 * returns the variant for that system.
 */
export function kindOf({platform, type}: Pick<ServiceSettings, 'platform' | 'type'>): ServiceKind {
  const kind = [...SERVICES, clusterExport].find((candidate) => candidate.type === type)!
  return platform === undefined ? kind : kindOf({type: platform.type}).platform!.adapt(kind)
}
