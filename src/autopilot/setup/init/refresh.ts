import {freeSpace} from '../../backup/forecast.js'
import {clusterMismatch, currentContext, type ClusterMismatch} from '../../cli/cluster-context.js'
import {declarationsOf, inline} from '../../config/draft.js'
import {withServices} from '../../config/edit.js'
import {isDefaultFile} from '../../config/load.js'
import {refreshText} from '../../config/refresh.js'
import {isInCluster, localFolder} from '../../core/settings/target.js'
import {AutopilotInventory} from '../../platforms/proxmox/discovery.js'
import {offerSwitch} from './cluster.js'
import type {InitContext} from './context.js'
import {excludeSnapshots, offerExclusions} from './exclusions.js'
import type {InitFlags} from './flags.js'
import type {MeasuredService} from './large-mounts.js'
import {newEntries, newOnHosts} from './new-on-hosts.js'
import {offerStorages} from './offer-storage.js'
import {reportFileSpace} from './risks.js'
import {saveFile} from './save.js'
import type {Written} from './summary.js'

/**
 * Adds new services to an existing config file, and comments out deleted guests. Returns undefined if the user chose
 * to start over with another cluster.
 */
export async function refreshFile(
  init: InitContext,
  before: string,
  hosted: readonly MeasuredService[],
  flags: InitFlags,
): Promise<Written | undefined> {
  const {command, file} = init
  const mayAsk = !flags.yes
  const settings = await command.unwrap(init.load({file}))
  const {context} = command.globals
  const mismatch = await clusterMismatch(command.environment, settings, context)
  if (mismatch !== undefined && (await offerSwitch(init, settings, mismatch, mayAsk))) return undefined

  const autopilot = await init.openWith(settings, 'read')
  const isTrusted = settings.approved !== undefined || isDefaultFile(command.environment, file)
  const missing = await offerStorages(command, autopilot, {mayAsk, isTrusted, context: context ?? settings.context})
  const hasGuests = settings.monitoring.cluster || settings.services.some((service) => isInCluster(service))
  const changes = hasGuests
    ? await command.unwrap((await command.unwrap(autopilot.cluster())).service(AutopilotInventory).changes(settings))
    : {added: [], gone: []}

  const localRoot = init.isDeployed() || settings.deploy?.mount !== undefined ? undefined : localFolder(settings.backup)
  const freeBytes = localRoot === undefined ? undefined : await freeSpace(localRoot)
  const chosen = await offerExclusions(init, newOnHosts(settings, hosted), flags, freeBytes)
  const found = await excludeSnapshots(init, chosen, flags)

  const isValid = async (text: string): Promise<boolean> => (await init.load({file, text})).isOk()
  let declared = before
  for (const {entry, section} of declarationsOf(hosted)) declared = withServices(declared, [inline(entry)], section)

  const {added, gone, needed, text} = await refreshText(declared, changes, newEntries(settings, found), isValid)
  for (const name of needed) {
    await command.warning(
      `${name} was deleted from the cluster, but other settings in ${file} still refer to it, e.g. depends_on`,
    )
  }

  await saveFile(init, before, text)
  await reportFileSpace(init, await command.unwrap(init.load({file})))
  if (settings.guests === undefined && changes.added.length > 0) {
    command.note(`to include new guests automatically, add "guests: all" to ${file}`)
  }

  if (!hasGuests && (await currentContext(command.environment, context)) !== undefined) {
    command.note(
      `${file} backs up no VMs or containers; to include those of the current cluster, add "guests: all" to the file`,
    )
  }

  const summary = changeLines(file, added, gone, mismatch)
  if (missing.length > 0) summary.push(`Backups of guests will fail until you add the storage ${missing.join(', ')}.`)
  return {
    result: {file, added, gone, ...(mismatch !== undefined && {isOtherCluster: true})},
    summary: summary.join('\n'),
  }
}

function changeLines(
  file: string,
  added: readonly string[],
  gone: readonly string[],
  mismatch: ClusterMismatch | undefined,
): string[] {
  const lines: string[] = []
  if (added.length > 0) lines.push(`added: ${added.join(', ')}`)
  if (gone.length > 0) lines.push(`commented out the guests that no longer exist: ${gone.join(', ')}`)

  if (lines.length > 0) return [`${file} changed`, ...lines]
  if (mismatch !== undefined) return [`${file} is unchanged, and still backs up ${mismatch.configured}`]
  return [`${file} is up to date`]
}
