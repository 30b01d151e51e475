import {failure, type Failure} from '../failure.js'
import {guestLabel, type Guest} from '../guest.js'
import {homelab, prose} from '../text/advice.js'

/** The `conflict` failure for a command in a container that is not running. */
export function containerNotRunning(container: Guest): Failure {
  const name = container.name ?? container.vmid
  return failure('conflict', `${guestLabel(container)} is not running`, {
    hint: prose`Start it first: ${homelab`proxmox lxc start ${name}`}`,
    details: {reason: 'not-running', status: container.status},
  })
}
