import {GuestDiskRemoveCommand} from '../../../../cli/device/disk-remove-commands.js'

export default class LxcDiskRemove extends GuestDiskRemoveCommand {
  static override summary = "Delete a container's mount point and its data."
  static override description = 'Stop the container before you remove a volume, unless the volume is an unused disk.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> dns unused0',
    '<%= config.bin %> <%= command.id %> dns mp0 --yes',
  ]
}
