import type {ServiceSettings} from '../core/settings/settings.js'
import {compose} from './docker/service.js'
import {esxi} from './esxi/service.js'
import {generic} from './files/generic-service.js'
import {host} from './files/host-service.js'
import {systemd} from './files/systemd-service.js'
import {libvirt} from './libvirt/service.js'
import {pluginGuest} from './plugin/guest-service.js'
import {pluginServiceKind} from './plugin/service.js'
import {clusterExport} from './proxmox/cluster-export.js'
import {lxc, vm} from './proxmox/service.js'
import type {ServiceKind} from './service-kind.js'
import {unraid} from './unraid/service.js'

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
  pluginServiceKind,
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
