import {GuestPowerCommand, shutdownFlags} from '../../../cli/guest/power-command.js'

export default class VmShutdown extends GuestPowerCommand {
  static override summary = 'Shut down VMs gracefully.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> web',
    '<%= config.bin %> <%= command.id %> web db --grace 2m --force',
    '<%= config.bin %> <%= command.id %> -l tag=dev --parallel 8 --yes',
  ]
  static override flags = shutdownFlags

  protected readonly verb = 'shutdown'
}
