import {GuestDiskRemoveCommand} from '../../../../cli/device/disk-remove-commands.js'

export default class VmDiskRemove extends GuestDiskRemoveCommand {
  static override summary = 'Delete a VM disk and its data.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> web unused0',
    '<%= config.bin %> <%= command.id %> web scsi1 --yes',
  ]
}
