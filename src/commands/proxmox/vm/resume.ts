import {GuestPowerCommand, powerFlags} from '../../../cli/guest/power-command.js'

export default class VmResume extends GuestPowerCommand {
  static override summary = 'Resume suspended or hibernated VMs.'
  static override examples = ['<%= config.bin %> <%= command.id %> web']
  static override flags = powerFlags

  protected readonly verb = 'resume'
}
