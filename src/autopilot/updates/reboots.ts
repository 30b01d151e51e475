/** Keeps a reboot that an update needs in the ledger until it has happened. */

import {homelab} from '../../domain/text/advice.js'
import {nextStep} from '../core/alert.js'
import type {Autopilot} from '../core/autopilot.js'
import type {NextStep} from '../core/settings/notification.js'
import {guestSelector, type ServiceSettings} from '../core/settings/settings.js'
import {isInCluster} from '../core/settings/target.js'
import type {Installer} from '../core/settings/update.js'
import {serviceSubject} from '../problems/subject.js'

export const REBOOT_NEEDED = 'a reboot is required to complete the updates'

/** Opens the warning after an update. Further updates before the reboot send no second alert. */
export function reportReboot({ledger}: Autopilot, service: ServiceSettings): void {
  const subject = serviceSubject('reboot', service.name)
  ledger.report([], [{subject, code: 'reboot_required', text: REBOOT_NEEDED, nextStep: rebootStep(service)}])
}

/** Opens or closes the warning during a check, because the system may also install updates by itself. */
export async function refreshReboot(
  autopilot: Autopilot,
  service: ServiceSettings,
  installer: Installer,
): Promise<void> {
  const isNeeded = (await installer.needsReboot?.())?.unwrapOr(undefined)
  if (isNeeded === true) reportReboot(autopilot, service)
  if (isNeeded === false) await reviewReboots(autopilot, [service])
}

/** Asks those of the services that await a reboot whether they still need it. One that does not answer keeps its warning. */
export async function reviewReboots(autopilot: Autopilot, services: readonly ServiceSettings[]): Promise<void> {
  const {ledger, updaters} = autopilot
  const review = async (service: ServiceSettings): Promise<void> => {
    const subject = serviceSubject('reboot', service.name)
    if (ledger.find(subject) === undefined) return

    const updater = await updaters.of(service)
    const isNeeded = await updater.unwrapOr(undefined)?.needsReboot?.()
    if (isNeeded?.unwrapOr(true) === false) ledger.report([subject], [], {text: 'no reboot is needed any more'})
  }

  await Promise.all(services.map(review))
}

function rebootStep(service: ServiceSettings): NextStep {
  if (!isInCluster(service)) return nextStep('Reboot its machine. To check afterwards', homelab`autopilot status`)

  const [type, guest] = guestSelector(service)
  const command = type === 'qemu' ? homelab`proxmox vm reboot ${guest}` : homelab`proxmox lxc reboot ${guest}`
  return nextStep('To reboot it', command)
}
