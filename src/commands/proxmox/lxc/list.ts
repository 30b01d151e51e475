import {GuestListCommand} from '../../../cli/guest/list-command.js'

export default class LxcList extends GuestListCommand {
  static override summary = 'List containers on all nodes, including templates.'
  static override hiddenAliases = ['proxmox:lxc:ls']
  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> -l tag=dns -o csv',
  ]
}
