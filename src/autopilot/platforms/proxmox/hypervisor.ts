import {ok, safeTry} from 'neverthrow'
import {PowerService} from '../../../services/guest/power.js'
import {GuestService} from '../../../services/lookup/guests.js'
import type {Autopilot} from '../../core/autopilot.js'
import type {Hypervisor} from '../../core/drivers/hypervisor.js'
import {guestAccess} from '../../core/programs/guest-programs.js'
import {guestSelector, type ServiceSettings} from '../../core/settings/settings.js'
import {GuestUpdates} from './updates.js'
import {guestCapturer} from './capture.js'
import {checkEnabled} from './deployed.js'
import {guestRestorer} from './restorer.js'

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
        return ok(new GuestUpdates(pve, {...(await guestAccess(autopilot)), service, update}))
      }),
  }
}
