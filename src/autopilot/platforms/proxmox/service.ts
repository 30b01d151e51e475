import * as z from 'zod/mini'
import {defined} from '../../../domain/defined.js'
import {optional} from '../../../domain/described.js'
import {text} from '../../core/settings/fields.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import {fromHypervisor, type ServiceKind} from '../service-kind.js'
import {guestActivity, proxmoxGuest} from './hypervisor.js'

/** The service type for a Proxmox VE virtual machine. */
export const vm: ServiceKind = {
  type: 'vm',
  description:
    'A Proxmox VE virtual machine. Proxmox VE creates the backup with vzdump. The built-in health check tests that the VM is running.',
  settings: {
    vmid: optional(
      z.int().check(z.minimum(100)),
      'VMID of the guest. Default: the guest that has the same name as the service.',
    ),
    storage: optional(
      text,
      'Proxmox storage for the backups of this guest. Default: the storage that the `backup` section selects.',
    ),
    node: optional(text, 'This config key is accepted but ignored. The autopilot detects which node a guest is on.'),
  },
  withoutFiles: 'to back up files, add a second service of type generic',
  read: ({storage, vmid}: Pick<ServiceSettings, 'storage' | 'vmid'>) => defined({storage, vmid}),
  ...fromHypervisor(proxmoxGuest),
  activity: (service, _programs, autopilot) => guestActivity(service, autopilot),
}

/** The service type for a Proxmox VE container. */
export const lxc: ServiceKind = {
  ...vm,
  type: 'lxc',
  description:
    'A Proxmox VE container. Proxmox VE creates the backup with vzdump. The built-in health check tests that the container is running.',
}
