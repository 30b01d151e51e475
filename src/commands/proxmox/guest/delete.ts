import {GuestDeleteCommand} from '../../../cli/guest/delete-command.js'

export default class GuestDelete extends GuestDeleteCommand {
  static override summary = 'Permanently delete VMs and containers with their disks.'
  static override hiddenAliases = ['proxmox:guest:rm']
  static override examples = [
    '<%= config.bin %> <%= command.id %> web --yes',
    '<%= config.bin %> <%= command.id %> -l tag=scratch --dry-run',
  ]
}
