import {homelab, prose} from '../../../domain/text/advice.js'
import {reportSpace, reportUncovered} from '../../cli/output/findings.js'
import {nameList} from '../../core/settings/notification.js'
import type {AutopilotSettings} from '../../core/settings/settings.js'
import {isInCluster, localFolder, storesFiles} from '../../core/settings/target.js'
import {shortageText} from '../../destinations/estimate/capacity.js'
import {StorageEstimates} from '../../destinations/estimate/storage.js'
import type {AutopilotDraft} from '../../platforms/proxmox/discovery.js'
import {uncoveredData} from '../../platforms/uncovered.js'
import {DISK_RISK} from './container-disk.js'
import type {InitContext} from './context.js'
import {reportGuests} from './guests.js'
import {spaceFor} from './space.js'

/** Warns about guests and Docker data that an unsaved config file would protect badly, or not at all. */
export async function reportRisks(
  init: InitContext,
  {copies, deploy, services}: AutopilotSettings,
  draft: AutopilotDraft | undefined,
  except: readonly string[],
): Promise<void> {
  const {command} = init
  await reportGuests(command, draft?.services ?? [], draft?.storage)
  if (draft?.storage !== undefined) await warnIfNoSpace(init, draft.storage, except)

  await reportUncovered(command, await uncoveredData(services, init.programs()))
  if (deploy?.mount !== undefined && !copies.some(({backup}) => storesFiles(backup))) {
    await command.warning(prose`${DISK_RISK}. To keep a copy on a server: ${homelab`autopilot add copy`}`)
  }
}

/** Warns about the services of a saved config file whose backups have no destination. */
export async function warnIfNoDestination(
  {command, isDeployed}: InitContext,
  settings: AutopilotSettings,
  isNew: boolean,
): Promise<void> {
  const stored = settings.services.filter((service) => service.backup && !isInCluster(service))
  if (stored.length === 0 || storesFiles(settings.backup)) return

  const problem = `${nameList(stored.map(({name}) => name))} cannot be backed up yet, because backup.root names no folder for file backups`
  if (!isNew || isDeployed()) return command.warning(prose`${problem}. To set it: ${homelab`autopilot edit`}`)

  const words = [...command.argv.filter((word) => word !== '--replace'), '--replace']
  const canDeploy = settings.monitoring.cluster && stored.every(({host}) => host !== undefined)
  const onCluster = canDeploy
    ? prose`\nTo store them on the cluster: ${homelab`autopilot init ${words} --mount STORAGE:SIZE`}`
    : ''
  return command.warning(
    prose`${problem}.\nTo store them on this machine: ${homelab`autopilot init ${words} --root DIR`}${onCluster}`,
  )
}

/**
 * Warns about storages on which the backups will not fit. Does nothing unless the setup wizard ran, because only the
 * wizard estimates backup sizes.
 */
async function warnIfNoSpace(init: InitContext, storage: string | undefined, except: readonly string[]): Promise<void> {
  const {command} = init
  if (init.clusterFacts === undefined) return

  const {rooms, unknown} = spaceFor(init.clusterFacts, storage, except)
  for (const room of rooms) if (room.missingBytes !== undefined) await command.warning(shortageText(room))
  if (unknown.length > 0) {
    await command.warning(
      prose`cannot tell whether the backups of ${unknown.join(', ')} fit on their storage; to see why, run: ${homelab`autopilot validate --online`}`,
    )
  }
}

/**
 * Lists the Docker data that no service backs up, and reports whether the file backups will fit into the backup
 * folder.
 */
export async function reportFileSpace(init: InitContext, settings: AutopilotSettings): Promise<void> {
  const {command} = init
  await reportUncovered(command, await uncoveredData(settings.services, init.programs()))
  if (localFolder(settings.backup) === undefined || settings.deploy?.mount !== undefined) return

  const services = settings.services.filter((service) => service.backup && !isInCluster(service))
  if (services.length === 0) return

  command.progress.start('estimate the size of the file backups')
  const estimates = (await init.openWith(settings, 'read')).part(StorageEstimates)
  const {destinations = []} = await estimates.all(services, {signal: command.signal, isQuick: true})
  command.progress.stop()
  for (const line of await reportSpace(command, destinations)) command.note(line)
}
