import {GuestPowerCommand, powerFlags} from '../../../cli/guest/power-command.js'

export default class LxcStop extends GuestPowerCommand {
  static override summary = 'Stop containers immediately, without a graceful shutdown.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> dns',
    '<%= config.bin %> <%= command.id %> -l tag=dev,status=running --yes',
  ]
  static override flags = powerFlags

  protected readonly verb = 'stop'
}
