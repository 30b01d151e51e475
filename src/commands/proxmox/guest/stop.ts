import {GuestPowerCommand, powerFlags} from '../../../cli/guest/power-command.js'

export default class GuestStop extends GuestPowerCommand {
  static override summary = 'Stop VMs and containers immediately, without a graceful shutdown.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> web',
    '<%= config.bin %> <%= command.id %> -l tag=lab --yes',
  ]
  static override flags = powerFlags

  protected readonly verb = 'stop'
}
