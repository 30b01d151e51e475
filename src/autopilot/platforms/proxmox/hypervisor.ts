import {ok, safeTry, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../../domain/failure.js'
import {GuestRepository} from '../../../repositories/guest/guests.js'
import {TaskRepository} from '../../../repositories/node/tasks.js'
import {PowerService} from '../../../services/guest/power.js'
import {GuestService} from '../../../services/lookup/guests.js'
import type {Autopilot} from '../../core/autopilot.js'
import type {Activity, Hypervisor} from '../../core/drivers/hypervisor.js'
import {guestAccess} from '../../core/programs/guest-programs.js'
import {guestSelector, type ServiceSettings} from '../../core/settings/settings.js'
import {guestCapturer} from './capture.js'
import {checkEnabled} from './deployed.js'
import {guestRestorer} from './restorer.js'
import {GuestUpdates} from './updates.js'

const POWER_MS = 600_000

/** Returns the driver for a VM or container in the Proxmox VE cluster. It connects on first use. */
export function proxmoxGuest(service: ServiceSettings, autopilot: Autopilot): Hypervisor {
  return {
    ...guestCapturer(service, autopilot),
    ...guestRestorer(service, autopilot),
    power: (change) =>
      safeTry(async function* () {
        yield* await checkEnabled(autopilot, 'start_stop', service, change)
        const pve = yield* await autopilot.cluster()
        const guest = yield* pve.service(GuestService).find(...guestSelector(service))
        const options = autopilot.installation.waitOptions(POWER_MS)
        return pve.service(PowerService).power(change === 'start' ? 'start' : 'shutdown', guest, {}, options)
      }),
    updater: (update) =>
      safeTry(async function* () {
        const pve = yield* await autopilot.cluster()
        const rule = update.isByRule && {rule: autopilot.installation}
        return ok(new GuestUpdates(pve, {...guestAccess(autopilot), service, update, ...rule}))
      }),
  }
}

/** Reads whether a guest runs, and its start tasks among the cluster's recent tasks. Passes on API failures. */
export function guestActivity(service: ServiceSettings, autopilot: Autopilot): ResultAsync<Activity, Failure> {
  return safeTry(async function* () {
    const pve = yield* await autopilot.cluster()
    const guest = yield* pve.service(GuestService).find(...guestSelector(service))
    const {lock, status} = yield* pve.repository(GuestRepository).current(guest)
    const tasks = yield* pve.repository(TaskRepository).recent()
    const starts = tasks.filter(({type, vmid}) => vmid === guest.vmid && (type === 'qmstart' || type === 'vzstart'))
    // vzdump runs QEMU to read the disks of a stopped VM, without booting it.
    return ok({isRunning: status === 'running' && lock !== 'backup', starts: starts.map(({upid}) => upid)})
  })
}
