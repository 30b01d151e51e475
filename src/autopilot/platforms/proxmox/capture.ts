import {err, ok, ResultAsync, safeTry, type Result} from 'neverthrow'
import {parseBackupVolume} from '../../../domain/backup/backup.js'
import {parseSavedConfig} from '../../../domain/backup/saved-config.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {guestLabel, type Guest} from '../../../domain/guest.js'
import {configuredName, isSameGuest} from '../../../domain/guest/identity.js'
import {homelab, prose} from '../../../domain/text/advice.js'
import {GuestRepository} from '../../../repositories/guest/guests.js'
import type {Pve} from '../../../repositories/pve.js'
import {BackupRepository} from '../../../repositories/storage/backups.js'
import {BackupInventoryService} from '../../../services/backup/find.js'
import {GuestService} from '../../../services/lookup/guests.js'
import type {Autopilot} from '../../core/autopilot.js'
import type {Capturer} from '../../core/drivers/source.js'
import {guestSelector, type ServiceSettings} from '../../core/settings/settings.js'
import {primaryTarget} from '../../core/settings/target.js'
import type {Receipt} from '../../core/state/catalog-records.js'
import {componentsOf} from './left-out-disks.js'
import {ClusterReads} from './reads.js'

/**
 * Prepares the backup of a Proxmox VM or container. It returns no data stream, because the destination runs vzdump
 * itself.
 */
export function guestCapturer(service: ServiceSettings, autopilot: Autopilot): Capturer {
  return {
    check: (batch) =>
      safeTry(async function* () {
        const pve = yield* await autopilot.cluster()
        yield* reachableGuest(ClusterReads.of(pve, batch), service)
        return ok()
      }),

    capture: ({earlier, force}, use) =>
      safeTry(async function* () {
        const pve = yield* await autopilot.cluster()
        const guest = yield* reachableGuest(ClusterReads.of(pve), service)
        if (service.vmid !== undefined) {
          yield* await checkNoNamesake(pve, service, guest, autopilot.settings.services)
          if (!force) {
            const volume = yield* lastVolumeOf(autopilot, service, guest, earlier)
            if (volume !== undefined) yield* checkNotReplaced(pve, service, guest, volume)
          }
        }

        const value = yield* use({native: {hypervisor: 'proxmox'}})
        const components = yield* componentsOf(pve, guest)
        return ok({value, components, warnings: []})
      }),
  }
}

/** Finds the guest of a service. Fails with `node-offline` or `no-quorum` if its node cannot back it up now. */
export function reachableGuest(reads: ClusterReads, service: ServiceSettings): ResultAsync<Guest, Failure> {
  return safeTry(async function* () {
    const [type] = guestSelector(service)
    const found = await reads.guest(service)
    if (found.isOk() ? found.value.status !== 'unknown' : found.error.kind !== 'not-found') return found

    const [{guests, nodes}, {cluster}] = yield* ResultAsync.combine([reads.resources(), reads.status()] as const)
    // Without quorum, all other nodes appear to be offline.
    if (cluster?.quorate === false) return fail('no-quorum', 'the cluster has no quorum')

    // A few minutes after a node fails, the cluster no longer reports the names of its guests.
    const candidates = found.isOk()
      ? [found.value]
      : guests.filter((guest) => guest.name === undefined && guest.type === type)
    const offline = nodes.find(
      ({node, status}) => status === 'offline' && candidates.some((guest) => guest.node === node),
    )
    if (offline === undefined) return found
    return fail('node-offline', `node ${offline.node} is offline`, {details: {node: offline.node}})
  })
}

/**
 * Fails with `conflict` if the service's VMID now belongs to a different guest, judging by its name and its UUID or MAC
 * addresses. Without this check, retention would gradually replace the old guest's backups with the new guest's.
 */
export function checkNotReplaced(
  pve: Pve,
  service: ServiceSettings,
  guest: Guest,
  volume: string,
): ResultAsync<void, Failure> {
  return safeTry(async function* () {
    const found = await pve.service(BackupInventoryService).find(volume)
    if (found.isErr()) return found.error.kind === 'not-found' ? ok() : err(found.error)

    const notedName = /^(\S+) \(homelab /.exec(found.value.notes ?? '')?.[1]
    if (notedName === guest.name) return ok()

    const text = await pve.repository(BackupRepository).config(found.value.node, volume).unwrapOr('')
    const saved = parseSavedConfig(text).values
    const formerName = notedName ?? configuredName(saved)
    if (formerName === undefined || formerName === guest.name) return ok()

    const current = yield* pve.repository(GuestRepository).config(guest)
    // The guest's name differs from the name in its backup. Either it was renamed, or another guest has taken its VMID.
    // Compare the UUID or MAC addresses to find out.
    if (isSameGuest(guest.type, current, saved)) return ok()

    const message = `VMID ${guest.vmid} of ${service.name} used to belong to ${formerName}, but now belongs to ${guestLabel(guest)}`
    return fail('conflict', message, {
      hint: prose`Correct the VMID in the config file. If it is the same guest under another name: ${homelab`autopilot backup run ${service.name} --force`}`,
      details: {reason: 'guest-replaced'},
    })
  })
}

/** Fails with `conflict` if two services refer to the same guest, one by VMID and the other by name. */
async function checkNoNamesake(
  pve: Pve,
  service: ServiceSettings,
  guest: Guest,
  services: readonly ServiceSettings[],
): Promise<Result<void, Failure>> {
  const namesake = services.find(
    ({name, type, vmid = guest.vmid}) =>
      name !== service.name && name === guest.name && type === service.type && vmid === guest.vmid,
  )
  if (namesake === undefined) return ok()

  const found = await pve.service(GuestService).find(...guestSelector(namesake))
  // A second service has this guest's name. If looking up that name fails, e.g. because it is ambiguous, the two
  // services do not conflict.
  if (found.isErr()) return ok()
  return fail('conflict', `VMID ${service.vmid} of ${service.name} is now used by another service, ${guest.name}`, {
    hint: 'Correct the VMID in the config file',
  })
}

/**
 * Returns the volume ID of the service's newest backup that has the guest's VMID. If the local backup catalog has none,
 * it searches the storage.
 */
function lastVolumeOf(
  autopilot: Autopilot,
  service: ServiceSettings,
  guest: Guest,
  earlier: readonly Receipt[],
): ResultAsync<string | undefined, Failure> {
  const hasVmid = ({id}: Receipt): boolean => parseBackupVolume(id)?.vmid === guest.vmid
  return safeTry(async function* () {
    const recorded = earlier.find(hasVmid)
    if (recorded !== undefined) return ok(recorded.id)

    const destination = yield* autopilot.drivers.destination(primaryTarget(autopilot.settings, service))
    const {replicas} = yield* destination.list({known: earlier, withOthers: 'never', isNamed: true})
    return ok(replicas.find(({isExternal, receipt}) => !isExternal && hasVmid(receipt))?.receipt.id)
  })
}
