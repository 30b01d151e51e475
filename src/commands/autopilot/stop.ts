import {Args} from '@oclif/core'
import {AutopilotCommand} from '../../autopilot/cli/command.js'
import {STOPS} from '../../autopilot/cli/output/runs.js'
import {StopRuns} from '../../autopilot/platforms/power.js'

export default class AutopilotStop extends AutopilotCommand {
  static override summary = 'Stop services.'
  static override description = [
    'Stops VMs, containers, Compose projects, Docker containers and systemd units. If you name several services, each stops before the services that it depends on.',
    'Until it runs again, the service is shown as stopped instead of down, and is not updated. Its backups and their alerts continue.',
  ].join('\n\n')
  static override examples = ['<%= config.bin %> <%= command.id %> db nextcloud']
  static override args = {service: Args.string({description: 'Services to stop.', ignoreStdin: true, required: true})}
  static override strict = false

  protected override readonly memoryFallbackNote = 'this command continues, but is not recorded'

  async run() {
    const {argv} = await this.parse(AutopilotStop)
    const services = await this.named((await this.settingsWithGuests()).services, argv as string[])
    const autopilot = await this.open()
    return this.report(autopilot, services.length, STOPS, (onDone) =>
      autopilot.part(StopRuns).start(services, {parallel: 1, signal: this.signal, onDone}),
    )
  }
}
