import type {Autopilot} from '../../core/autopilot.js'
import {cannotCheck, checkFailed, type CheckOutcome} from '../../core/settings/check-outcome.js'
import {findVm} from './api/vms.js'
import {clientOf, inSession} from './context.js'
import type {EsxiVmSettings} from './settings.js'

/** Returns why a VM is not running, or why its state is unknown. */
export function findVmProblem(
  settings: EsxiVmSettings,
  autopilot: Autopilot,
  signal: AbortSignal,
): Promise<CheckOutcome> {
  const esxi = clientOf(settings.host, autopilot, signal)
  return inSession({esxi}, () => findVm(esxi, settings)).match(
    ({isRunning, power}) =>
      isRunning ? undefined : checkFailed(`the VM is ${power === 'suspended' ? power : 'powered off'}`),
    ({details, kind, message}) => {
      const isDown = kind === 'unreachable' || (kind === 'not-found' && details?.invalid === undefined)
      return isDown ? checkFailed(message) : cannotCheck(message)
    },
  )
}
