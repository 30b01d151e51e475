import {GuestSetCommand, swapFlag} from '../../../cli/guest-config/settings-command.js'
import {unsetVariableFlag, variableFlags} from '../../../cli/guest-config/variable-flags.js'

export default class LxcSet extends GuestSetCommand {
  static override summary = 'Change the memory, CPU cores and other settings of containers.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> dns --memory 1GiB',
    '<%= config.bin %> <%= command.id %> dns --no-on-boot',
    '<%= config.bin %> <%= command.id %> dns nameserver=192.0.2.53',
    '<%= config.bin %> <%= command.id %> dns --env TZ=Europe/Oslo --unset-env DEBUG',
  ]
  static override flags = {...swapFlag, ...variableFlags, ...unsetVariableFlag, ...GuestSetCommand.flags}
}
