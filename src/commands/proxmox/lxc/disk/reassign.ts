import {GuestDiskReassignCommand} from '../../../../cli/device/disk-remove-commands.js'

export default class LxcDiskReassign extends GuestDiskReassignCommand {
  static override summary = 'Reassign a mount point to another container on the same node.'
  static override description =
    'Reassigning gives the volume to another container without copying it. Stop the source container before you reassign a volume, unless the volume is an unused disk.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> dns mp0 proxy',
    '<%= config.bin %> <%= command.id %> dns unused0 proxy',
  ]
}
