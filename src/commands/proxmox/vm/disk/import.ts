import {Args} from '@oclif/core'
import {guestArg} from '../../../../cli/device/change-command.js'
import {GuestDiskPlaceCommand, diskImportFlags} from '../../../../cli/device/disk-add-commands.js'

export default class VmDiskImport extends GuestDiskPlaceCommand {
  static override summary = 'Import a disk image into a VM.'
  static override description = `The command copies a volume into a new VM disk and does not need SSH. The volume to import can be another guest disk, a cloud image or a disk inside an OVA.

Cloud images and OVAs must be on a storage with the "import" content type, which requires Proxmox VE 8.2 or later.`
  static override examples = [
    '<%= config.bin %> <%= command.id %> web local:import/debian-12.qcow2 --storage local-lvm',
    '<%= config.bin %> <%= command.id %> web local-lvm:vm-105-disk-0,ssd,discard --slot scsi2',
  ]
  static override args = {
    name: guestArg,
    disk: Args.string({description: 'Volume ID to copy, followed by any options for the new disk.', required: true}),
  }
  static override flags = diskImportFlags

  protected readonly action = 'import'
}
