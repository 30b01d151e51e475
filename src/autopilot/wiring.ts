/**
 * The composition root: the only file that may import every folder. It hands the earlier folders what they need from
 * later ones, so that all other imports point one way.
 */

import type {Wiring} from './core/autopilot.js'
import {BuiltInDrivers} from './destinations/drivers.js'
import {Outbox} from './notifications/outbox.js'
import {readActivity} from './platforms/activity.js'
import {checkKindOf} from './platforms/check-kinds.js'
import {isDeployed} from './platforms/proxmox/deployed.js'
import {Updaters} from './platforms/updaters.js'

export const WIRING: Wiring = {
  drivers: BuiltInDrivers,
  outbox: Outbox,
  updaters: Updaters,
  checkKind: checkKindOf,
  readActivity,
  isDeployed,
  async missingGrants(autopilot) {
    if (!(await isDeployed(autopilot))) return undefined

    const {missingGrants} = await import('./setup/deploy/try-access.js')
    return missingGrants(autopilot)
  },
}

/** Loads the code that runs a command in the container of a deployed autopilot. */
export const loadForwarding = () => import('./setup/deploy/forward.js')

/** Loads the code that knows how the daemon was installed, and so how to restart it. */
export const loadDaemonRestart = () => import('./setup/install/outdated.js')
