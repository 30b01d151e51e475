import {Args, Flags} from '@oclif/core'
import {MuteCommand} from '../../autopilot/cli/mute-command.js'
import {EVERYTHING} from '../../autopilot/problems/mutes.js'
import {durationFlag} from '../../cli/flags.js'
import {homelab, prose} from '../../domain/text/advice.js'

export default class AutopilotMute extends MuteCommand {
  static override summary = 'Pause the alerts for a service, node or storage. Its findings stay open.'
  static override description = [
    'By default, the alerts of a service stay muted until the service recovers. To mute alerts for a fixed time, use --for. To mute every problem for that time, add --all.',
    'To list all muted alerts, run `homelab autopilot mute` without arguments. To end a mute early, use `homelab autopilot unmute`.',
  ].join('\n\n')
  static override examples = [
    '<%= config.bin %> <%= command.id %> db',
    '<%= config.bin %> <%= command.id %> db --for 2h',
    '<%= config.bin %> <%= command.id %> --all --for 1h',
    "<%= config.bin %> <%= command.id %> 'node pve2'",
  ]
  static override args = {
    name: Args.string({
      description: 'Service, node or storage to mute, named as in its alerts, e.g. db or "node pve2".',
      ignoreStdin: true,
    }),
  }
  static override flags = {
    for: durationFlag({description: 'How long to mute alerts, e.g. 2h. Default: until the service recovers.'}),
    all: Flags.boolean({description: 'Mute the alerts about every problem. Needs --for.'}),
    off: Flags.boolean({description: 'Unmute alerts, like `homelab autopilot unmute`.', exclusive: ['for']}),
  }

  async run() {
    const {args, flags} = await this.parse(AutopilotMute)
    if (flags.off) return this.unmute(args.name, flags.all)
    if (args.name === undefined && !flags.all && flags.for === undefined) return this.presentMutes(await this.open())

    this.checkTarget(args.name, flags.all)
    if (flags.all && flags.for === undefined) {
      this.fail('usage', '--all needs --for, so that the alerts come back by themselves', {
        hint: prose`For example: ${homelab`autopilot mute --all --for 1h`}`,
      })
    }

    const autopilot = await this.open()
    const name = args.name === undefined ? EVERYTHING : await this.alertName(autopilot, args.name)
    autopilot.ledger.mutes.set(name, flags.for === undefined ? undefined : autopilot.timing.now() + flags.for)
    if (flags.for === undefined) {
      this.note(prose`muted alerts for ${name} until it recovers. To unmute: ${homelab`autopilot unmute ${name}`}`)
    }

    return this.presentMutes(autopilot)
  }
}
