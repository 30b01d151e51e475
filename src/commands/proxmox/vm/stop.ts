import {GuestPowerCommand, powerFlags} from '../../../cli/guest/power-command.js'

export default class VmStop extends GuestPowerCommand {
  static override summary = 'Stop VMs immediately, without a graceful shutdown.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> web',
    '<%= config.bin %> <%= command.id %> -l tag=dev,status=running --yes',
  ]
  static override flags = powerFlags

  protected readonly verb = 'stop'
}
