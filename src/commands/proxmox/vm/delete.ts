import {GuestDeleteCommand} from '../../../cli/guest/delete-command.js'

export default class VmDelete extends GuestDeleteCommand {
  static override summary = 'Permanently delete VMs and their disks.'
  static override hiddenAliases = ['proxmox:vm:rm']
  static override examples = [
    '<%= config.bin %> <%= command.id %> web --yes',
    {
      description: 'Preview which guests would be deleted',
      command: '<%= config.bin %> <%= command.id %> -l tag=scratch --dry-run',
    },
  ]
}
