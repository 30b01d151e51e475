import {Args, Flags} from '@oclif/core'
import {AutopilotCommand} from '../../autopilot/cli/command.js'
import {sendTestMessage} from '../../autopilot/cli/test-message.js'
import type {Autopilot} from '../../autopilot/core/autopilot.js'
import {programEnvironment} from '../../autopilot/core/programs/environment.js'
import {Programs} from '../../autopilot/core/programs/program.js'
import {Outbox} from '../../autopilot/notifications/outbox.js'
import {freshSummary} from '../../autopilot/server/daemon/summary.js'
import {listFlags} from '../../cli/flags.js'
import {asTime} from '../../cli/output/human.js'
import {homelab, prose} from '../../domain/text/advice.js'
import {oneLine} from '../../domain/text/lines.js'

const MAX_SENT = 100
const TEXT_COLUMN = {key: 'text', format: (text: unknown) => oneLine(String(text), ' | ')} as const

export default class AutopilotNotify extends AutopilotCommand {
  static override summary = 'Send queued notifications or test a notification channel.'
  static override description =
    'Without arguments, the command sends queued notifications and lists those that are still undelivered. With a channel name, the command sends a test notification to that channel.'
  static override examples = ['<%= config.bin %> <%= command.id %>', '<%= config.bin %> <%= command.id %> email']
  static override args = {channel: Args.string({description: 'Notification channel to test.', ignoreStdin: true})}
  static override flags = {
    ...listFlags,
    history: Flags.boolean({description: 'List sent notifications, newest first.'}),
    summary: Flags.boolean({description: 'Print the weekly summary and send it now.', exclusive: ['history']}),
    'dry-run': Flags.boolean({description: 'Print the summary without sending it.', dependsOn: ['summary']}),
  }

  protected override readonly needsGuests = false

  async run() {
    const {args, flags} = await this.parse(AutopilotNotify)
    if (args.channel !== undefined) {
      if (flags.summary || flags.history) {
        const flag = flags.summary ? '--summary' : '--history'
        this.fail('usage', `${flag} takes no channel name`, {hint: prose`Run: ${homelab`autopilot notify ${flag}`}`})
      }

      await this.sendTest(args.channel)
      return this.present({channel: args.channel, sent: true}, {text: `${args.channel}: test message sent`})
    }

    const autopilot = await this.open()
    if (flags.history) return this.showHistory(autopilot)
    if (flags.summary) return this.sendSummary(autopilot, flags['dry-run'])

    await this.deliver(autopilot)
    const rows = autopilot
      .part(Outbox)
      .waiting()
      .map(({channel, createdAt, event, id, notBefore, service, text}) => ({
        channel,
        service,
        event,
        text,
        createdAt: new Date(createdAt).toISOString(),
        notBefore: new Date(notBefore).toISOString(),
        id,
      }))
    const {channels, file} = autopilot.settings
    return this.present(rows, {
      columns: [
        {key: 'channel'},
        {key: 'service'},
        {key: 'event'},
        {key: 'createdAt', header: 'SINCE', format: asTime},
        {key: 'notBefore', header: 'NEXT TRY', format: asTime},
        {key: 'id', default: false},
        TEXT_COLUMN,
      ],
      nameKey: 'id',
      empty:
        channels.length === 0
          ? prose`no alerts are sent, because ${file} has no notification channel; to add one: ${homelab`autopilot add alert`}`
          : 'no notifications are queued',
    })
  }

  private async sendSummary(autopilot: Autopilot, isDryRun = false) {
    const summary = await freshSummary(autopilot)
    if (!isDryRun) {
      if (!autopilot.settings.channels.some(({on}) => on.has('summary'))) {
        await this.warning('the summary is not sent, because no notification channel receives the event `summary`')
      }

      autopilot.part(Outbox).announce(summary)
      await this.deliver(autopilot)
    }

    const title = `${summary.name}: ${summary.title}`
    return this.present({title, text: summary.body}, {text: prose`${title}\n${summary.body}`})
  }

  private showHistory(autopilot: Autopilot) {
    const rows = autopilot
      .part(Outbox)
      .sent(MAX_SENT)
      .map(({channel, event, id, sentAt = 0, service, text}) => ({
        channel,
        service,
        event,
        sentAt: new Date(sentAt).toISOString(),
        text,
        id,
      }))
    return this.present(rows, {
      columns: [
        {key: 'sentAt', header: 'SENT', format: asTime},
        {key: 'channel'},
        {key: 'service'},
        {key: 'event'},
        {key: 'id', default: false},
        TEXT_COLUMN,
      ],
      nameKey: 'id',
      empty: 'no notification has been sent yet',
    })
  }

  private async sendTest(name: string): Promise<void> {
    const {channels, file} = await this.fileSettings()
    const channel = channels.find((known) => known.name === name)
    if (channel === undefined) {
      return this.fail('not-found', `channel "${name}" not found in ${file}`, {
        hint:
          channels.length === 0
            ? `Add a channel to notifications, e.g. {type: ntfy, url: 'https://ntfy.sh/my-lab'}`
            : `Channels: ${channels.map((known) => known.name).join(', ')}`,
      })
    }

    const {environment} = await this.fileSettings()
    const programs = new Programs(programEnvironment(this.runtime.env, environment), {signal: this.signal})
    this.unwrap(await sendTestMessage(channel, programs))
    const autopilot = await this.open()
    autopilot.part(Outbox).recordTest(channel)
  }
}
