import {StorageAddCommand} from '../../../../cli/storage/add-command.js'
import {
  addFlags,
  backupFlags,
  directoryFlags,
  chainFlag,
  fileFlags,
  formatFlag,
  sharedFlag,
} from '../../../../cli/storage/flags.js'

export default class StorageAddDir extends StorageAddCommand {
  static override summary = 'Add a directory as storage.'
  static override description = `By default, a directory storage is a separate local directory on each node. Pass --shared if all nodes mount the same file system at the storage path.

The storage directory is created if it does not exist, unless you set --is-mountpoint.`
  static override examples = [
    '<%= config.bin %> <%= command.id %> backups --path /srv/backups --content backup --keep-last 3',
    '<%= config.bin %> <%= command.id %> files --path /mnt/files --is-mountpoint yes --nodes pve1 --content iso,vztmpl',
  ]

  static override flags = {
    ...directoryFlags,
    ...addFlags('dir'),
    ...sharedFlag,
    ...fileFlags,
    ...formatFlag,
    ...chainFlag,
    ...backupFlags,
  }

  protected readonly type = 'dir'
}
