import {Args, Flags} from '@oclif/core'

import {AutopilotCommand} from '../../autopilot/cli/command.js'
import {durationFlag} from '../../cli/flags.js'
import {asTime} from '../../cli/output/human.js'

export default class AutopilotMute extends AutopilotCommand {
  static override summary = 'Mute alerts for a service, node or storage.'
  static override description = [
    'By default, the alerts of a service stay muted until the service recovers. To mute alerts for a fixed time, use --for.',
    'To list all muted alerts, run `homelab autopilot mute` without arguments.',
  ].join('\n\n')
  static override examples = [
    '<%= config.bin %> <%= command.id %> db',
    '<%= config.bin %> <%= command.id %> db --for 2h',
    "<%= config.bin %> <%= command.id %> 'node pve2' --off",
  ]
  static override args = {
    name: Args.string({
      description: 'Service, node or storage to mute, named as in its alerts, e.g. db or "node pve2".',
      ignoreStdin: true,
    }),
  }
  static override flags = {
    for: durationFlag({description: 'How long to mute alerts, e.g. 2h. Default: until the service recovers.'}),
    off: Flags.boolean({description: 'Unmute alerts.', exclusive: ['for']}),
  }

  protected override readonly needsGuests = false

  async run(): Promise<object> {
    const {args, flags} = await this.parse(AutopilotMute)
    const {health, settings, state, timing} = await this.open()
    const {messages} = state
    if (args.name !== undefined) {
      const names = new Set([...settings.services, ...health.last().values()].map(({name}) => name))
      const known = [...names].map((name) => ({name}))
      // Services also have the names of their guests, which messages do not use.
      for (const {name} of await this.named(known, [args.name]))
        if (flags.off) messages.unmute(name)
        else messages.mute(name, flags.for === undefined ? undefined : timing.now() + flags.for)
    }

    const rows = [...messages.mutes()].map(([name, until]) => ({
      name,
      ...(until !== Infinity && {until: new Date(until).toISOString()}),
    }))
    return this.present(rows, {
      columns: [{key: 'name'}, {key: 'until', format: asTime}],
      empty: 'nothing is muted',
    })
  }
}
