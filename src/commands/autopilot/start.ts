import {Args} from '@oclif/core'
import {AutopilotCommand} from '../../autopilot/cli/command.js'
import {STARTS} from '../../autopilot/cli/output/runs.js'
import {StartRuns} from '../../autopilot/platforms/power.js'

export default class AutopilotStart extends AutopilotCommand {
  static override summary = 'Start services.'
  static override description =
    'Starts VMs, containers, Compose projects, Docker containers and systemd units. If you name several services, each starts after the services that it depends on.'
  static override examples = ['<%= config.bin %> <%= command.id %> db nextcloud']
  static override args = {service: Args.string({description: 'Services to start.', ignoreStdin: true, required: true})}
  static override strict = false

  protected override readonly memoryFallbackNote = 'this command continues, but is not recorded'

  async run() {
    const {argv} = await this.parse(AutopilotStart)
    const services = await this.named((await this.settingsWithGuests()).services, argv as string[])
    const autopilot = await this.open()
    return this.report(autopilot, services.length, STARTS, (onDone) =>
      autopilot.part(StartRuns).start(services, {parallel: 1, signal: this.signal, onDone}),
    )
  }
}
