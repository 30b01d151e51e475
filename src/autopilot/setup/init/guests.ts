import type {BaseCommand} from '../../../cli/base-command.js'
import {poolsInSelectors} from '../../../domain/guest/choose.js'
import {homelab, prose} from '../../../domain/text/advice.js'
import {Visibility} from '../../../services/access/visibility.js'
import {exceptMatcher} from '../../config/guest-services.js'
import {
  withJobsOnly,
  withPinnedStorage,
  type AutopilotDraft,
  type AutopilotInventory,
} from '../../platforms/proxmox/discovery.js'
import type {AnswerFlags} from './flags.js'

/** Proposes the guests and storages of a new config file. Ends the command if the flags do not fit the cluster. */
export async function draftGuests(
  command: BaseCommand,
  inventory: AutopilotInventory,
  {except, 'fallback-storage': fallback, 'jobs-only': jobsOnly, storage}: AnswerFlags,
): Promise<AutopilotDraft> {
  await command.unwrap((await command.use(Visibility)).requirePools(poolsInSelectors(except ?? [])))

  const found = await command.unwrap(inventory.draft(storage ?? fallback, exceptMatcher(except)))
  if (jobsOnly && found.coverage === undefined) {
    command.fail('not-found', '--jobs-only needs an enabled Proxmox backup job, but this login sees none', {
      hint: prose`To list the jobs: ${homelab`proxmox job list`}`,
    })
  }

  if (storage !== undefined) return withPinnedStorage(found)
  return jobsOnly || (found.coverage?.isReadOnly && fallback === undefined) ? withJobsOnly(found) : found
}

/**
 * Warns about guests whose backups would be stored on the node that they run on. Also lists the containers that a
 * Proxmox community script could update.
 * @param storage the default storage for backups
 */
export async function reportGuests(
  command: BaseCommand,
  guests: AutopilotDraft['services'],
  storage: string | undefined,
): Promise<void> {
  const local = guests.filter(({sameNode}) => sameNode)
  if (local.length > 0) {
    const names = local.map(({name}) => name).join(', ')
    const lacksStorage = local.some((guest) => !guest.job && guest.storage !== undefined && guest.storage !== storage)
    const reason = lacksStorage ? `. Some of these guests cannot use the storage ${storage}` : ''
    await command.warning(
      `backups of ${names} are stored on the same node as the guest, and would be lost if that node fails${reason}. Use a NAS or Proxmox Backup Server instead`,
    )
  }

  const scripted = guests.filter(({hasHelperScript}) => hasHelperScript).map(({name}) => name)
  if (scripted.length > 0) {
    command.note(
      `the helper-script strategy can update the applications in ${scripted.join(', ')} (tagged community-script). It runs a script from the internet as root, so it is not enabled. A comment in the config file shows how to enable it`,
    )
  }
}
