import {attachedDiskArgs, GuestDiskPlaceCommand, vmPlaceFlags} from '../../../../cli/device/disk-add-commands.js'

export default class VmDiskAttach extends GuestDiskPlaceCommand {
  static override summary = 'Attach an existing volume or an ISO image to a VM.'
  static override description =
    'The volume to attach must already belong to the VM, such as a disk that you detached earlier. An ISO image is attached as a CD-ROM drive.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> web unused0',
    '<%= config.bin %> <%= command.id %> web local-lvm:vm-101-disk-1,ssd --slot scsi2',
    '<%= config.bin %> <%= command.id %> web local:iso/debian-12.7.0-amd64-netinst.iso',
  ]
  static override args = attachedDiskArgs
  static override flags = vmPlaceFlags

  protected readonly action = 'attach'
}
