import {err, ok} from 'neverthrow'
import * as z from 'zod/mini'
import {defined} from '../../domain/defined.js'
import {PowerService} from '../../services/guest/power.js'
import {GuestService} from '../../services/lookup/guests.js'
import {guestAccess} from '../programs/guest-programs.js'
import {optional} from '../../domain/described.js'
import {text} from '../settings/fields.js'
import {guestSelector, type ServiceSettings} from '../settings/settings.js'
import {GuestUpdates} from '../updates/guests.js'
import type {ServiceKind} from './kind.js'

const POWER_MS = 600_000

/** A virtual machine of Proxmox VE. */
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
    node: optional(
      text,
      'This config key is accepted but ignored. The autopilot finds out by itself which node a guest is on.',
    ),
  },
  withoutFiles: 'add a second service of type generic',
  read: ({storage, vmid}: Pick<ServiceSettings, 'storage' | 'vmid'>) => defined({storage, vmid}),
  async power(change, service, autopilot) {
    const pve = await autopilot.cluster()
    if (pve.isErr()) return err(pve.error)
    const options = autopilot.installation.waitOptions(POWER_MS)
    return pve.value
      .service(GuestService)
      .find(...guestSelector(service))
      .andThen((guest) =>
        pve.value.service(PowerService).power(change === 'start' ? 'start' : 'shutdown', guest, {}, options),
      )
  },
  async updater(service, update, autopilot) {
    const pve = await autopilot.cluster()
    if (pve.isErr()) return err(pve.error)
    return ok(new GuestUpdates(pve.value, {...(await guestAccess(autopilot)), service, update}))
  },
}

/** A container of Proxmox VE. */
export const lxc: ServiceKind = {
  ...vm,
  type: 'lxc',
  description:
    'A Proxmox VE container. Proxmox VE creates the backup with vzdump. The built-in health check tests that the container is running.',
}
