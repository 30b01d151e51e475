import {GuestConfigSetCommand} from '../../../../cli/guest-config/set-command.js'

export default class LxcConfigSet extends GuestConfigSetCommand {
  static override summary = 'Set configuration options on containers.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> dns cores=2 memory=1024',
    '<%= config.bin %> <%= command.id %> dns nameserver=192.0.2.53 --unset searchdomain',
    '<%= config.bin %> <%= command.id %> dns description=@notes.md',
    '<%= config.bin %> <%= command.id %> -l tag=prod onboot=yes',
  ]
}
