import {containerPlaceFlags, newDiskArgs, GuestDiskPlaceCommand} from '../../../../cli/device/disk-add-commands.js'
import {overcommitWarningFlag} from '../../../../cli/placement-flags.js'

export default class LxcDiskAdd extends GuestDiskPlaceCommand {
  static override summary = 'Create a volume and mount it in a container.'
  static override description = `A running container gets the new mount point immediately. Backups include the volume unless you add backup=no.

The DISK argument accepts these options: backup=no, ro, quota, acl, replicate=no and mountoptions=noatime.`
  static override hiddenAliases = ['proxmox:ct:disk:add']
  static override examples = [
    '<%= config.bin %> <%= command.id %> dns local-lvm:8GiB --mount /data',
    '<%= config.bin %> <%= command.id %> dns local-lvm:8GiB,backup=no,ro --mount /srv/www --slot mp3',
  ]
  static override args = newDiskArgs
  static override flags = {...containerPlaceFlags, ...overcommitWarningFlag}

  protected readonly action = 'add'
}
