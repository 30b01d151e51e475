import type {Autopilot} from '../../autopilot.js'
import type {Problem} from '../../checks/kind.js'
import type {EsxiVmSettings} from '../../settings/esxi.js'
import {CANNOT_CHECK} from '../../settings/health-check.js'
import {findVm} from './api/vms.js'
import {clientOf, inSession} from './context.js'

/** Returns why a VM is not running, or why its state is unknown. */
export function findVmProblem(settings: EsxiVmSettings, autopilot: Autopilot, signal: AbortSignal): Promise<Problem> {
  const esxi = clientOf(settings.host, autopilot, signal)
  return inSession({esxi}, () => findVm(esxi, settings)).match(
    ({isRunning, power}) => (isRunning ? undefined : `the VM is ${power === 'suspended' ? power : 'powered off'}`),
    ({details, kind, message}) => {
      const isDown = kind === 'unreachable' || (kind === 'not-found' && details?.['invalid'] === undefined)
      return isDown ? message : CANNOT_CHECK + message
    },
  )
}
