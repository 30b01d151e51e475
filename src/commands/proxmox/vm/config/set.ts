import {GuestConfigSetCommand} from '../../../../cli/guest-config/set-command.js'

export default class VmConfigSet extends GuestConfigSetCommand {
  static override summary = 'Set configuration options on VMs.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> web cores=4 memory=8192',
    '<%= config.bin %> <%= command.id %> web onboot=yes --unset description',
    '<%= config.bin %> <%= command.id %> web description=@notes.md',
    '<%= config.bin %> <%= command.id %> web --revert memory',
    '<%= config.bin %> <%= command.id %> -l tag=prod protection=yes',
    '<%= config.bin %> <%= command.id %> web cores=4 --dry-run',
  ]
}
