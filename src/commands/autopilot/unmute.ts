import {Args} from '@oclif/core'
import {MuteCommand} from '../../autopilot/cli/mute-command.js'

export default class AutopilotUnmute extends MuteCommand {
  static override summary = 'Unmute alerts for a service, node or storage.'
  static override description = 'Ends a mute from `homelab autopilot mute`, and lists the alerts that are still muted.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> db',
    "<%= config.bin %> <%= command.id %> 'node pve2'",
  ]
  static override args = {
    name: Args.string({description: 'Service, node or storage to unmute.', ignoreStdin: true, required: true}),
  }

  async run(): Promise<object> {
    const {args} = await this.parse(AutopilotUnmute)
    const autopilot = await this.open()
    const {messages} = autopilot.state
    const name = await this.alertName(autopilot, args.name)
    const wasMuted = messages.mutes().has(name)
    messages.unmute(name)
    this.note(wasMuted ? `unmuted alerts for ${name}` : `alerts for ${name} were not muted`)
    return this.presentMutes(autopilot)
  }
}
