import {GuestTagListCommand} from '../../../../cli/guest-config/tag-command.js'

export default class VmTagList extends GuestTagListCommand {
  static override summary = 'List tags and the VMs that use them.'
  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> web',
    '<%= config.bin %> <%= command.id %> -l status=running -o name',
  ]
}
