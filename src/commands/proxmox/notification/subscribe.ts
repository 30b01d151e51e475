import {Args, Flags} from '@oclif/core'
import {BaseCommand} from '../../../cli/base-command.js'
import {runChange} from '../../../cli/change.js'
import {dryRunFlag} from '../../../cli/flags.js'
import {homelab, prose} from '../../../domain/text/advice.js'
import {EVENTS, NotificationService} from '../../../services/entry/notifications.js'

type Event = keyof typeof EVENTS

export default class NotificationSubscribe extends BaseCommand {
  static override summary = 'Send Proxmox VE notifications to your phone with ntfy.'
  static override description =
    'Creates a notification target that posts to an ntfy URL, and a matcher that routes notifications to that target. By default, the ntfy subscription notifies you only about failed backups.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> phone https://ntfy.sh/my-secret-topic',
    '<%= config.bin %> <%= command.id %> phone https://ntfy.sh/my-secret-topic --event errors',
  ]
  static override args = {
    name: Args.string({description: 'Name of the new notification target and matcher.', required: true}),
    url: Args.string({description: 'URL of the ntfy topic.', required: true}),
  }
  static override flags = {
    event: Flags.option({options: Object.keys(EVENTS) as Event[]})({
      default: 'failed-backups',
      description: 'Events to be notified about.',
    }),
    ...dryRunFlag,
  }

  async run() {
    const {args, flags} = await this.parse(NotificationSubscribe)
    const {name: target, url} = args
    const notifications = await this.use(NotificationService)
    const plan = await this.unwrap(notifications.planSubscribe({target, url, event: flags.event}))
    const text = `${flags.event === 'all' ? 'all notifications' : flags.event.replace('-', ' ')} to ${target}`
    return runChange(this, plan, flags, {
      planned: () => `would send ${text}`,
      done: () =>
        prose`Proxmox VE now sends ${text}; to try it: ${homelab`proxmox notification target test ${target}`}`,
      nameKey: 'target',
    })
  }
}
