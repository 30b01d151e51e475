import {containerPlaceFlags, attachedDiskArgs, GuestDiskPlaceCommand} from '../../../../cli/device/disk-add-commands.js'

export default class LxcDiskAttach extends GuestDiskPlaceCommand {
  static override summary = 'Mount an existing volume in a container.'
  static override description =
    'The volume to attach must already belong to the container, such as a mount point that you detached earlier.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> dns unused0 --mount /data',
    '<%= config.bin %> <%= command.id %> dns local-lvm:vm-200-disk-1,ro --mount /data --slot mp1',
  ]
  static override args = attachedDiskArgs
  static override flags = containerPlaceFlags

  protected readonly action = 'attach'
}
