import {GuestPowerCommand, restartFlags} from '../../../cli/guest/power-command.js'

export default class VmReset extends GuestPowerCommand {
  static override summary = 'Hard-reset VMs, like pressing the reset button.'
  static override examples = ['<%= config.bin %> <%= command.id %> web']
  static override flags = restartFlags

  protected readonly verb = 'reset'
}
