import {GuestSetCommand} from '../../../cli/guest-config/settings-command.js'

export default class VmSet extends GuestSetCommand {
  static override summary = 'Change the memory, CPU cores and other settings of VMs.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> web --memory 8GiB --cores 4',
    '<%= config.bin %> <%= command.id %> web --on-boot',
    '<%= config.bin %> <%= command.id %> web cpu=host --dry-run',
    '<%= config.bin %> <%= command.id %> -l tag=prod --protection',
  ]
}
