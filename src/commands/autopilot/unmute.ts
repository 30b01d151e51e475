import {Args, Flags} from '@oclif/core'
import {MuteCommand} from '../../autopilot/cli/mute-command.js'

export default class AutopilotUnmute extends MuteCommand {
  static override summary = 'Unmute alerts for a service, node or storage.'
  static override description = 'Ends a mute from `homelab autopilot mute`, and lists the alerts that are still muted.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> db',
    "<%= config.bin %> <%= command.id %> 'node pve2'",
  ]
  static override args = {
    name: Args.string({description: 'Service, node or storage to unmute.', ignoreStdin: true}),
  }
  static override flags = {all: Flags.boolean({description: 'End all mutes.'})}

  async run() {
    const {args, flags} = await this.parse(AutopilotUnmute)
    return this.unmute(args.name, flags.all)
  }
}
