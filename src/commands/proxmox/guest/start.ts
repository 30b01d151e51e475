import {GuestPowerCommand, startFlags} from '../../../cli/guest/power-command.js'

export default class GuestStart extends GuestPowerCommand {
  static override summary = 'Start VMs and containers.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> web dns',
    '<%= config.bin %> <%= command.id %> -l tag=lab --wait-for tcp:22',
  ]
  static override flags = startFlags

  protected readonly verb = 'start'
}
