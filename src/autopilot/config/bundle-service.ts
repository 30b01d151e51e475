import path from 'node:path'
import type {AutopilotSettings, BackupSettings, ServiceSettings} from '../core/settings/settings.js'
import {CLUSTER_EXPORT, isInCluster, storesFiles} from '../core/settings/target.js'

/**
 * Returns the internal service that backs up the cluster's configuration.
 * @param stateFolder where those backups are stored if the primary destination cannot store files
 */
export function exportService(settings: AutopilotSettings, stateFolder: string): ServiceSettings {
  const service = {name: CLUSTER_EXPORT, type: CLUSTER_EXPORT, backup: true, paths: [], exclude: []}
  if (storesFiles(settings.backup) && !mayBeOnNodes(settings)) return service

  const {retention, schedule} = settings.backup
  const root = path.join(stateFolder, 'exports')
  const primary: BackupSettings = {schedule, retention, root, backend: 'files', compression: 'none', nodePaths: {}}
  return {...service, primary}
}

/**
 * True if the `backup.root` setting might refer to a Proxmox storage on the nodes. In that case, the folder need not
 * exist on this machine.
 */
function mayBeOnNodes({backup, guests, services}: AutopilotSettings): boolean {
  if ((backup.repository ?? backup.storage ?? backup.fallbackStorage ?? backup.server ?? backup.path) !== undefined) {
    return false
  }

  const stored = services.filter((service) => service.backup)
  const hasGuests = guests !== undefined || stored.some((service) => service.storage === undefined)
  return hasGuests && stored.every((service) => isInCluster(service))
}
