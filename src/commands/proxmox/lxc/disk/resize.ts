import {GuestDiskResizeCommand} from '../../../../cli/device/disk-change-commands.js'

export default class LxcDiskResize extends GuestDiskResizeCommand {
  static override summary = 'Increase the size of a container disk.'
  static override description =
    'The file system grows with the disk, even while the container is running. Disks cannot be shrunk.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> dns rootfs +4GiB',
    '<%= config.bin %> <%= command.id %> dns mp0 40GiB',
  ]
}
