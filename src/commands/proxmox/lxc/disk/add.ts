import {containerPlaceFlags, newDiskArgs, GuestDiskPlaceCommand} from '../../../../cli/device/disk-add-commands.js'
import {overcommitWarningFlag} from '../../../../cli/placement-flags.js'

export default class LxcDiskAdd extends GuestDiskPlaceCommand {
  static override summary = 'Mount a new volume or a folder of the node in a container.'
  static override description = `A running container gets the new mount point immediately. Backups include the volume unless you add backup=no.

To mount a folder of the node (a bind mount), pass its absolute path as DISK. This needs root@pam or SSH access to the node. Backups do not include the folder, and the container cannot have snapshots.

The DISK argument accepts every mount point option of Proxmox VE, such as backup=no, ro, quota, acl and mountoptions=noatime. Since Proxmox VE 9.2, idmap maps the container's users and groups to the owners of a shared folder.`
  static override examples = [
    '<%= config.bin %> <%= command.id %> dns local-lvm:8GiB --mount /data',
    '<%= config.bin %> <%= command.id %> dns local-lvm:8GiB,backup=no,ro --mount /srv/www --slot mp3',
    '<%= config.bin %> <%= command.id %> dns /srv/media --mount /media',
  ]
  static override args = newDiskArgs
  static override flags = {...containerPlaceFlags, ...overcommitWarningFlag}

  protected readonly action = 'add'
}
