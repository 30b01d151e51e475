import {StorageSwitchCommand} from '../../../cli/storage/switch-command.js'

export default class StorageEnable extends StorageSwitchCommand {
  static override summary = 'Enable storages.'
  static override description =
    'After enabling a storage, the command checks its status on each node. The exit code is 9 if any node cannot use the storage.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> nas',
    '<%= config.bin %> <%= command.id %> nas vault',
  ]

  protected readonly enabled = true
}
