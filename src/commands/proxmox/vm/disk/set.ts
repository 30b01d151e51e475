import {GuestDiskSetCommand, vmDiskFlags} from '../../../../cli/device/disk-set-command.js'

export default class VmDiskSet extends GuestDiskSetCommand {
  static override summary = 'Change the options of a VM disk.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> web scsi0 --ssd --discard',
    '<%= config.bin %> <%= command.id %> web scsi1 --no-backup',
    '<%= config.bin %> <%= command.id %> web scsi0 aio=threads mbps_wr=100',
  ]
  static override flags = vmDiskFlags
}
