import {GuestDiskSetCommand, containerDiskFlags} from '../../../../cli/device/disk-set-command.js'

export default class LxcDiskSet extends GuestDiskSetCommand {
  static override summary = 'Change the options of a container disk.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> dns mp0 --backup',
    '<%= config.bin %> <%= command.id %> dns mp0 --mount /srv/data --read-only',
    '<%= config.bin %> <%= command.id %> dns mp0 mountoptions=noatime',
  ]
  static override flags = containerDiskFlags
}
