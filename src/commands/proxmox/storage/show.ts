import {Args} from '@oclif/core'
import {BaseCommand} from '../../../cli/base-command.js'
import {parallelFlags} from '../../../cli/flags.js'
import {storageText} from '../../../cli/storage/table.js'
import {StorageService, type StorageReport} from '../../../services/storage/storages.js'

export default class StorageShow extends BaseCommand<StorageReport> {
  static override summary = "Show a storage's configuration and its status on each node."
  static override description =
    'If the storage is inactive on a node, that node tries to activate it and reports any error. Passwords and keys are never shown.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> nas',
    '<%= config.bin %> <%= command.id %> nas --jq \'.states[] | select(.state != "active")\'',
  ]

  static override args = {storage: Args.string({description: 'Name of the storage.', required: true})}
  static override flags = {parallel: parallelFlags.parallel}

  protected override readonly queryKind = 'details'

  override async run(): Promise<StorageReport> {
    const {args, flags} = await this.parse(StorageShow)
    const storages = await this.use(StorageService)
    const report = await this.unwrap(storages.show(args.storage, {parallel: flags.parallel, signal: this.signal}))
    return this.present(report, {text: storageText(report)})
  }
}
