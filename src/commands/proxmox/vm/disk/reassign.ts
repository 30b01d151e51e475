import {GuestDiskReassignCommand} from '../../../../cli/device/disk-remove-commands.js'

export default class VmDiskReassign extends GuestDiskReassignCommand {
  static override summary = 'Reassign a disk to another VM on the same node.'
  static override description =
    'Reassigning gives the disk to another VM without copying it. Stop the source VM before you reassign a disk, unless the disk is unused.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> web scsi1 db',
    '<%= config.bin %> <%= command.id %> web unused0 db --slot scsi2',
  ]
}
