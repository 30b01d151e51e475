import {GuestDiskMoveCommand, vmMoveFlags} from '../../../../cli/device/disk-change-commands.js'

export default class VmDiskMove extends GuestDiskMoveCommand {
  static override summary = 'Move a VM disk to another storage or convert its format.'
  static override description =
    'You can move a disk while the VM is running. After a disk is moved, the original volume is kept as an unused disk unless you pass --delete-source.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> web scsi0 nas',
    '<%= config.bin %> <%= command.id %> web scsi0 nas --delete-source --disk-format qcow2',
  ]
  static override flags = vmMoveFlags
}
