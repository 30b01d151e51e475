import {GuestPowerCommand, restartFlags} from '../../../cli/guest/power-command.js'

export default class LxcReboot extends GuestPowerCommand {
  static override summary = 'Reboot containers and apply their pending changes.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> dns',
    '<%= config.bin %> <%= command.id %> -l tag=dev --yes',
  ]
  static override flags = restartFlags

  protected readonly verb = 'reboot'
}
