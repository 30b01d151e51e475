import {err, ok, safeTry, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../../domain/failure.js'
import {notSimulated} from '../../../domain/shell/simulation.js'
import {homelab, prose, sentences} from '../../../domain/text/advice.js'
import {Inventory} from '../../../services/lookup/inventory.js'
import type {Autopilot} from '../../core/autopilot.js'
import {withoutLogin} from '../../core/settings/location.js'
import type {DestinationSettings} from '../../core/settings/settings.js'
import {copyTargets, isInCluster, primaryTarget} from '../../core/settings/target.js'
import {tryNode} from '../deploy/try-access.js'

/**
 * Checks that the backups of Proxmox VE guests can be read for copying to a folder or restic repository. Changes nothing.
 * Fails with `not-supported` on the simulator and for backups on Proxmox Backup Server, and with the failures of SSH and
 * of cluster requests.
 */
export function checkGuestCopies(autopilot: Autopilot, destination: DestinationSettings): ResultAsync<void, Failure> {
  const {drivers, settings} = autopilot
  const services = settings.services.filter(({backup}) => backup)
  const guests = copyTargets({copies: [destination]}, services.filter(isInCluster)).map(({service}) => service)
  const others = services.filter((service) => !isInCluster(service)).flatMap(({name}) => ['--service', name])
  const address = withoutLogin(destination.backup.repository ?? destination.backup.root ?? '')
  const selection = others.length > 0 ? others : ['--service', 'NAME']
  const withoutGuests = prose`To copy only file backups: ${homelab`autopilot add copy ${address} ${selection}`}`
  return safeTry(async function* () {
    // If the copy destination is a Proxmox storage, Proxmox VE writes to it directly. The autopilot then needs no
    // access to the guests' backup files.
    if (guests.length === 0 || destination.backup.storage !== undefined) return ok()

    const pve = yield* await autopilot.cluster()
    const batch = {}
    for (const guest of guests) {
      const primary = yield* drivers.destination(primaryTarget(settings, guest))
      if (primary.checkCopyable !== undefined) yield* primary.checkCopyable([], undefined, batch)
    }

    if (autopilot.programs.simulation() !== undefined) {
      return err(
        notSimulated('transfer backups over SSH', 'To copy guest backups, use a real cluster instead of the simulator'),
      )
    }

    const reasons = guests.map(({name}) => ({purpose: 'copies' as const, service: name}))
    const {nodes} = yield* pve.repository(Inventory).resources('node')
    for (const {node, status} of nodes) if (status === 'online') yield* tryNode(autopilot, pve, node, reasons)
    return ok()
  }).mapErr((failed) => ({
    ...failed,
    message: `cannot copy the backups of VMs and containers to ${address}: ${failed.message}`,
    hint: sentences(failed.hint, withoutGuests),
  }))
}
