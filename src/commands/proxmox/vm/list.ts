import {GuestListCommand} from '../../../cli/guest/list-command.js'

export default class VmList extends GuestListCommand {
  static override summary = 'List VMs on all nodes, including templates.'
  static override hiddenAliases = ['proxmox:vm:ls']
  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> -l status=running,tag=dev --sort memoryBytes:desc',
    {
      description: 'Print the names of the VMs on one node',
      command: "<%= config.bin %> <%= command.id %> -l node=pve1 --jq '.[].name'",
    },
  ]
}
