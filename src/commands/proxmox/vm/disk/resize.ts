import {GuestDiskResizeCommand} from '../../../../cli/device/disk-change-commands.js'

export default class VmDiskResize extends GuestDiskResizeCommand {
  static override summary = 'Increase the size of a VM disk.'
  static override description =
    'You can resize a disk while the VM is running. After enlarging a disk, grow the partition and the file system inside the VM. Disks cannot be shrunk.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> web scsi0 +10GiB',
    '<%= config.bin %> <%= command.id %> web scsi0 40GiB',
  ]
}
