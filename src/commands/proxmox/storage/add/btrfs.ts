import {Flags} from '@oclif/core'
import {StorageAddCommand} from '../../../../cli/storage/add-command.js'
import {
  addFlags,
  backupFlags,
  directoryFlags,
  fileFlags,
  formatFlag,
  sharedFlag,
} from '../../../../cli/storage/flags.js'

export default class StorageAddBtrfs extends StorageAddCommand {
  static override summary = 'Add a directory on a Btrfs file system as storage.'
  static override description =
    'Guest disks are stored as Btrfs subvolumes, so snapshots are fast and use little space. Btrfs support is a technology preview in Proxmox VE.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> pool --path /mnt/pool --content images,rootdir',
    '<%= config.bin %> <%= command.id %> pool --path /mnt/pool --is-mountpoint yes --nodes pve1',
  ]

  static override flags = {
    ...directoryFlags,
    nocow: Flags.boolean({
      description: 'Disable copy-on-write, which speeds up random writes but turns off data checksums.',
    }),
    ...addFlags('btrfs'),
    ...sharedFlag,
    ...fileFlags,
    ...formatFlag,
    ...backupFlags,
  }

  protected readonly type = 'btrfs'
}
