import {GuestPowerCommand, shutdownFlags} from '../../../cli/guest/power-command.js'

export default class LxcShutdown extends GuestPowerCommand {
  static override summary = 'Shut down containers gracefully.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> dns',
    '<%= config.bin %> <%= command.id %> dns proxy --grace 2m --force',
    '<%= config.bin %> <%= command.id %> -l tag=dev --parallel 8 --yes',
  ]
  static override flags = shutdownFlags

  protected readonly verb = 'shutdown'
}
