import {GuestDeleteCommand} from '../../../cli/guest/delete-command.js'

export default class LxcDelete extends GuestDeleteCommand {
  static override summary = 'Permanently delete containers and their disks.'
  static override hiddenAliases = ['proxmox:lxc:rm']
  static override examples = [
    '<%= config.bin %> <%= command.id %> dns --yes',
    {
      description: 'Preview which guests would be deleted',
      command: '<%= config.bin %> <%= command.id %> -l tag=scratch --dry-run',
    },
  ]
}
