import {Flags} from '@oclif/core'
import {textFlag} from '../../../../cli/flags.js'
import {StorageAddCommand} from '../../../../cli/storage/add-command.js'
import {addFlags} from '../../../../cli/storage/flags.js'

export default class StorageAddZfspool extends StorageAddCommand {
  static override summary = 'Add a ZFS pool or dataset as storage.'
  static override description = 'The ZFS pool must have the same name on every node that uses the storage.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> tank --pool tank/vms --sparse',
    '<%= config.bin %> <%= command.id %> tank --pool tank --blocksize 16k --nodes pve1,pve2',
  ]

  static override flags = {
    pool: Flags.string({description: 'Name of the ZFS pool or dataset.', helpValue: 'POOL', required: true}),
    sparse: Flags.boolean({description: 'Enable thin provisioning, so that disks use space only as data is written.'}),
    blocksize: textFlag('Block size of VM disks, e.g. 16k.', 'SIZE'),
    mountpoint: textFlag('Mount point of the ZFS pool. Default: /POOL.', 'PATH'),
    ...addFlags('zfspool'),
  }

  protected readonly type = 'zfspool'
}
