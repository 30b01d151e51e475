import {GuestDiskMoveCommand, moveFlags} from '../../../../cli/device/disk-change-commands.js'

export default class LxcDiskMove extends GuestDiskMoveCommand {
  static override summary = 'Move a container disk to another storage.'
  static override description =
    'The container must be stopped before you move its volume. After a disk is moved, the original volume is kept as an unused disk unless you pass --delete-source.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> dns rootfs nas',
    '<%= config.bin %> <%= command.id %> dns mp0 nas --delete-source',
  ]
  static override flags = moveFlags
}
