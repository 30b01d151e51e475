import {Flags} from '@oclif/core'
import {StorageAddCommand} from '../../../../cli/storage/add-command.js'
import {addFlags} from '../../../../cli/storage/flags.js'

export default class StorageAddLvmthin extends StorageAddCommand {
  static override summary = 'Add an LVM thin pool as storage.'
  static override description =
    'Disks in a thin pool use space only as data is written. The thin pool must already exist on every node that uses the storage.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> local-thin --vgname pve --thinpool data',
    '<%= config.bin %> <%= command.id %> fast --vgname fast --thinpool data --nodes pve1,pve2',
  ]

  static override flags = {
    vgname: Flags.string({description: 'Name of the volume group.', helpValue: 'NAME', required: true}),
    thinpool: Flags.string({description: 'Name of the thin pool.', helpValue: 'NAME', required: true}),
    ...addFlags('lvmthin'),
  }

  protected readonly type = 'lvmthin'
}
