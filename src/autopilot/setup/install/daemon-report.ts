import os from 'node:os'
import type {BaseCommand} from '../../../cli/base-command.js'
import {DEPLOYED_TAG} from '../../../domain/backup/autopilot-disk.js'
import {defined} from '../../../domain/defined.js'
import {guestLabel} from '../../../domain/guest.js'
import {homelab, prose, type Prose} from '../../../domain/text/advice.js'
import {Inventory} from '../../../services/lookup/inventory.js'
import type {Autopilot} from '../../core/autopilot.js'
import {isDeployed} from '../../platforms/proxmox/deployed.js'
import {daemonText} from './install.js'
import {outdatedDaemon, type Outdated} from './outdated.js'

/** The fields that `status` adds to each service. */
interface DaemonReport {
  readonly daemon: 'running' | 'stopped'
  /** Absent if the daemon and its systemd unit are current. */
  readonly daemonOutdated?: Outdated
}

/**
 * Tells the user whether a daemon runs on this machine or in a container, and warns if the local one is outdated.
 * Returns the state of the local daemon.
 */
export async function reportDaemon(
  command: BaseCommand,
  autopilot: Autopilot,
  {isLocal, isTable}: {readonly isLocal: boolean; readonly isTable: boolean},
): Promise<DaemonReport> {
  const daemon = autopilot.state.daemons.find()
  const processId = daemon?.processId
  const deployed = processId === undefined && !isLocal ? await unrecordedDeployment(autopilot) : undefined
  if (deployed !== undefined) await command.warning(deployed)
  else if (isTable) command.note(daemonText(processId, command.runtime.platform))

  const installation = {file: autopilot.settings.file, isDeployed: await isDeployed(autopilot)}
  const outdated = outdatedDaemon(daemon, installation, command.environment)
  if (outdated !== undefined) await command.warning(outdated.message)
  return {daemon: daemon === undefined ? 'stopped' : 'running', ...defined({daemonOutdated: outdated})}
}

/**
 * Returns a warning if the cluster has an autopilot container that this machine has no record of, for example because
 * another machine deployed it. Commands are not forwarded to such a container, because it might use a different config
 * file.
 */
async function unrecordedDeployment(autopilot: Autopilot): Promise<Prose | undefined> {
  if (!autopilot.settings.monitoring.cluster) return undefined

  const listed = await (await autopilot.cluster()).asyncAndThen((pve) => pve.repository(Inventory).resources('vm'))
  const guests = listed.isOk() ? listed.value.guests : []
  const found = guests.find(
    ({name, status, tags}) => tags.includes(DEPLOYED_TAG) && status === 'running' && name !== os.hostname(),
  )
  if (found === undefined) return undefined
  return prose`this status covers only this machine, but an autopilot runs in ${guestLabel(found)}. If that container uses the same config file, connect to it with: ${homelab`autopilot deploy ${found.name ?? []}`}`
}
