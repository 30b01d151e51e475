import {Args, Flags} from '@oclif/core'
import {BaseCommand} from '../../../cli/base-command.js'
import {runChange} from '../../../cli/change.js'
import {ifExistsFlag, confirmFlags, dryRunFlag, parallelFlags} from '../../../cli/flags.js'
import {counted} from '../../../domain/text/lines.js'
import {StorageRemovalService, type RemovedStorage} from '../../../services/storage/remove.js'

export default class StorageRemove extends BaseCommand {
  static override summary = 'Remove a storage from the cluster without deleting its data.'
  static override description = `Removing a storage does not delete its data, so backups and ISO images reappear if you add the storage again.

Unless you pass --force, the command refuses to remove a storage that is in use. A storage is in use if a guest, a backup job, a replication job or another storage depends on it.`
  static override hiddenAliases = ['proxmox:storage:rm', 'proxmox:storage:delete']
  static override examples = [
    '<%= config.bin %> <%= command.id %> nas',
    '<%= config.bin %> <%= command.id %> nas --dry-run',
    '<%= config.bin %> <%= command.id %> dead-nas --force --yes',
  ]

  static override args = {storage: Args.string({description: 'Name of the storage.', required: true})}
  static override flags = {
    force: Flags.boolean({description: 'Remove the storage even if it is in use.'}),
    ...ifExistsFlag,
    ...confirmFlags,
    ...dryRunFlag,
    parallel: parallelFlags.parallel,
  }

  protected override readonly filteredList = 'storages'

  override async run() {
    const {args, flags} = await this.parse(StorageRemove)
    const {storage} = args
    const service = await this.use(StorageRemovalService)
    const plan = await this.unwrap(service.plan(storage, {...flags, signal: this.signal}))
    return runChange(this, plan, flags, {
      planned: (preview) => `would remove storage "${storage}"; ${keptText(preview)}`,
      done: (removed) => `storage "${storage}" was removed; ${keptText(removed)}`,
      question: `Remove storage "${storage}"?`,
      answer: storage,
    })
  }
}

function keptText({stays}: Pick<RemovedStorage, 'stays'>): string {
  const types = Object.entries(stays).map(([type, count]) => `${counted(count, 'volume')} of type ${type}`)
  return types.length === 0 ? 'no contents found' : `its data is not deleted (${types.join(', ')})`
}
