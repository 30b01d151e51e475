import {okAsync} from 'neverthrow'
import {enableContentHint, storageToExtend} from '../../domain/storage/enable-content.js'
import {holdsFiles} from '../../domain/storage/storage.js'
import {compareReleases, ReleaseGate} from '../../services/access/release.js'
import {Inventory} from '../../services/lookup/inventory.js'
import {StorageChangeService} from '../../services/storage/change.js'
import type {BaseCommand} from '../base-command.js'
import {applyOptions, type ChangeFlags} from '../change.js'

/** What each content type holds, and the first release in which homelab can store such files. */
const CONTENT_TYPES = {
  import: {files: 'images to import', since: '8.4'},
  snippets: {files: 'snippets', since: '7.0'},
} as const

/**
 * Offers to add a content type to a directory storage, if no storage has it. Ends the command with `refused` and the
 * equivalent `storage set` command after "no", in a preview, and without a terminal. Does nothing if the release is too
 * old or no directory storage is visible, which the caller's own checks explain.
 *
 * Later reads see the change, because `/cluster/resources` takes content types from the configuration.
 * @param named the storage that the user chose for the file; no other one is offered
 */
export async function offerContent(
  command: BaseCommand,
  content: keyof typeof CONTENT_TYPES,
  flags: ChangeFlags,
  named?: string,
): Promise<void> {
  const {files, since} = CONTENT_TYPES[content]
  const pve = await command.pve()
  const release = await command.unwrap(pve.service(ReleaseGate).release())
  if (compareReleases(release, since) < 0) return

  const {storages} = await command.unwrap(pve.repository(Inventory).resources('storage'))
  if (storages.some((storage) => holdsFiles(storage, content))) return

  const directory = storageToExtend(storages.filter(({storage}) => named === undefined || storage === named))
  if (directory === undefined) return

  const {storage} = directory
  const canAsk = command.prompt.possible && flags['dry-run'] !== true && flags['print-native'] !== true
  const question = `No storage accepts ${files}. Add the content type "${content}" to the storage ${storage}?`
  const isAgreed = canAsk && (await command.unwrap(command.prompt.confirm(question, '--yes', true)))
  if (!isAgreed) {
    command.fail('refused', `no storage accepts ${files}`, {
      hint: enableContentHint([directory], content),
      details: {reason: 'storage-content'},
    })
  }

  const settings = {add: {content}, values: {}, remove: []}
  const noSecrets = {native: {}, read: () => okAsync({})}
  const plan = await command.unwrap(pve.service(StorageChangeService).planChange(storage, settings, noSecrets, 4))
  await command.unwrap(plan.apply(applyOptions(command, flags)))
  command.note(`storage ${storage} now accepts ${files}`)
}
