import {Flags} from '@oclif/core'
import {StorageAddCommand} from '../../../../cli/storage/add-command.js'
import {addFlags} from '../../../../cli/storage/flags.js'

export default class StorageAddIscsi extends StorageAddCommand {
  static override summary = 'Add an iSCSI target as storage.'
  static override description =
    'Each LUN of the iSCSI target becomes one guest disk. To store several disks on one LUN, add the iSCSI target with --content none. After adding the iSCSI target, create an LVM volume group on its LUN with "storage add lvm --base".'
  static override examples = [
    '<%= config.bin %> <%= command.id %> san --portal 192.0.2.20 --target iqn.2003-01.lan.nas:disks --content none',
    '<%= config.bin %> <%= command.id %> san --portal "[2001:db8::20]:3260" --target iqn.2003-01.lan.nas:disks',
  ]

  static override flags = {
    portal: Flags.string({
      description: 'Address of the iSCSI portal, with an optional port (default: 3260).',
      helpValue: 'HOST[:PORT]',
      required: true,
    }),
    target: Flags.string({description: 'Name (IQN) of the iSCSI target.', helpValue: 'IQN', required: true}),
    ...addFlags('iscsi'),
  }

  protected readonly type = 'iscsi'
}
