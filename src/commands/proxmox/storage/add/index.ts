import {Args} from '@oclif/core'
import {BaseCommand} from '../../../../cli/base-command.js'
import {STORAGE_TYPES} from '../../../../domain/storage/types.js'

export default class StorageAdd extends BaseCommand {
  static override summary = 'Add a storage, with interactive prompts for its settings.'
  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> nfs nas --server nas.lan --export /srv/pve --content images,iso,backup',
  ]
  static override args = {
    type: Args.string({description: 'Type of the storage.', options: [...STORAGE_TYPES], required: true}),
  }

  override async run() {
    const {args} = await this.parse(StorageAdd)
    // Each type of storage is a separate command with its own flags, which prompts for missing values.
    await this.handOver(`proxmox:storage:add:${args.type}`, [])
    return {}
  }
}
