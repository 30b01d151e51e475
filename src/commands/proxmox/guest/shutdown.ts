import {GuestPowerCommand, shutdownFlags} from '../../../cli/guest/power-command.js'

export default class GuestShutdown extends GuestPowerCommand {
  static override summary = 'Shut down VMs and containers gracefully.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> web dns',
    '<%= config.bin %> <%= command.id %> -l tag=lab --grace 2m --force --yes',
  ]
  static override flags = shutdownFlags

  protected readonly verb = 'shutdown'
}
