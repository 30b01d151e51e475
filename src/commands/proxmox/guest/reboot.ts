import {GuestPowerCommand, restartFlags} from '../../../cli/guest/power-command.js'

export default class GuestReboot extends GuestPowerCommand {
  static override summary = 'Reboot VMs and containers, and apply their pending changes.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> web',
    '<%= config.bin %> <%= command.id %> -l tag=lab --yes',
  ]
  static override flags = restartFlags

  protected readonly verb = 'reboot'
}
