import {newDiskArgs, GuestDiskPlaceCommand, vmPlaceFlags} from '../../../../cli/device/disk-add-commands.js'
import {overcommitWarningFlag} from '../../../../cli/placement-flags.js'

export default class VmDiskAdd extends GuestDiskPlaceCommand {
  static override summary = 'Add a new disk to a VM.'
  static override description = `SCSI and VirtIO disks are hot-plugged into a running VM.

The DISK argument accepts every disk option of Proxmox VE, such as ssd, discard, iothread, cache=MODE, backup=no, ro and format=FORMAT.`
  static override examples = [
    '<%= config.bin %> <%= command.id %> web local-lvm:32GiB',
    '<%= config.bin %> <%= command.id %> web local-lvm:100GiB,ssd,discard,iothread --slot scsi3',
    '<%= config.bin %> <%= command.id %> web nas:8GiB,format=qcow2,backup=no --bus virtio --dry-run',
  ]
  static override args = newDiskArgs
  static override flags = {...vmPlaceFlags, ...overcommitWarningFlag}

  protected readonly action = 'add'
}
