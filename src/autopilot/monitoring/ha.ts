import {DoctorService} from '../../services/doctor/doctor.js'
import type {Autopilot} from '../core/autopilot.js'
import type {HealthRow} from './health-rows.js'

const TIMEOUT_MS = 8000

/**
 * Returns a row for each guest that HA cannot run, or none if the cluster does not answer. Queues no alert, because
 * `DoctorMonitor` sends one for the same rule.
 */
export async function haErrors(autopilot: Autopilot): Promise<Omit<HealthRow, 'since'>[]> {
  const pve = await autopilot.cluster()
  if (pve.isErr()) return []

  const doctor = new DoctorService(pve.value, {timeoutMs: TIMEOUT_MS, login: await autopilot.installation.login()})
  const findings = await doctor.examine(['ha'])
  return findings
    .filter(({check, severity}) => check === 'ha' && severity === 'problem')
    .map(({message, subject}) => ({name: `HA resource ${subject}`, state: 'down', problem: message}))
}
