import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {parseSavedConfig} from '../../../domain/backup/saved-config.js'
import {leftOutVolumes, neededVolumes, volumeFates} from '../../../domain/backup/volume-fates.js'
import {reattachCommand, volumeLabel} from '../../../domain/backup/volume-text.js'
import {diskWithVolume} from '../../../domain/device/disks.js'
import type {Failure} from '../../../domain/failure.js'
import {prose, sentences} from '../../../domain/text/advice.js'
import {ConfigRepository} from '../../../repositories/guest/config.js'
import {SurvivorSearch} from '../../../services/backup/survivors.js'
import {Inventory} from '../../../services/lookup/inventory.js'
import type {Autopilot} from '../../core/autopilot.js'
import type {Bundle} from '../bundle/bundle.js'
import type {Note} from './cluster/types.js'

/**
 * Returns a note for each surviving volume that an existing guest lacks, for example because its storage could not be
 * read during an earlier recovery. Fails if the guest cannot be read.
 */
export function lackingVolumes(
  autopilot: Autopilot,
  {savedConfig, service, type, vmid}: Bundle['guests'][number],
  node: string,
): ResultAsync<Note[], Failure> {
  const {values} = parseSavedConfig(savedConfig)
  return safeTry(async function* () {
    if (leftOutVolumes(type, values).length === 0) return ok([])

    const pve = yield* await autopilot.cluster()
    const settings = yield* pve.repository(ConfigRepository).settings({node, type, vmid})
    const resources = yield* pve.repository(Inventory).resources()
    const search = pve.service(SurvivorSearch)
    const wanted = {type, vmid, values}
    const stored = await search.on(node, wanted, await search.leftOut(wanted, resources, node))

    const needed = neededVolumes(volumeFates({operation: 'restore', type, vmid, target: values, stored}))
    const lacking = needed.filter(
      ({isShared, volume}) => !isShared && diskWithVolume(type, settings, volume)?.unused !== false,
    )
    return ok(
      lacking.map((volume): Note => ({
        subject: service,
        message: sentences(`${volumeLabel(volume)} is in no backup, and is not attached`, volume.reason),
        hint: prose`To attach it: ${reattachCommand({type, vmid}, volume, settings.next)}`,
        kind: 'failure',
      })),
    )
  })
}
