import {StorageSwitchCommand} from '../../../cli/storage/switch-command.js'

export default class StorageDisable extends StorageSwitchCommand {
  static override summary = 'Disable storages.'
  static override description =
    'Disabling a storage does not unmount it or stop running guests. Guests with disks on a disabled storage cannot be started, backed up or migrated.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> nas',
    '<%= config.bin %> <%= command.id %> nas vault',
  ]

  protected readonly enabled = false
}
