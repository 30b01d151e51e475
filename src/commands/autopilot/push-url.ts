import {Args} from '@oclif/core'
import {CredentialCommand} from '../../autopilot/cli/credential-command.js'
import {dashboardBaseUrl} from '../../autopilot/core/state/daemons.js'
import {PushAddresses} from '../../autopilot/server/dashboard/access/push.js'
import {homelab, prose} from '../../domain/text/advice.js'

export default class AutopilotPushUrl extends CredentialCommand {
  static override summary = 'Print the URL at which a script reports to a push check.'
  static override description = [
    'Append an exit code or `/fail` to the URL to report a failure. Anyone who has the URL can send reports for the service.',
    'The URL uses `dashboard.url` from the config file, or else the address that the daemon listens on. Exits with code 5 if neither is known.',
  ].join('\n\n')
  static override examples = ['<%= config.bin %> <%= command.id %> cron-job']
  static override args = {service: Args.string({description: 'Service with a push check.', required: true})}

  async run() {
    const {args} = await this.parse(AutopilotPushUrl)
    const autopilot = await this.open('read')
    const [found] = await this.named(autopilot.settings.services, [args.service])
    const service = found!.name
    const path = new PushAddresses(autopilot, await this.credentials()).pathOf(service)
    if (path === undefined) {
      this.fail('not-found', `${service} has no push check`, {
        hint: prose`To add one: ${homelab`autopilot add check ${service} push`}`,
      })
    }

    const base = dashboardBaseUrl(autopilot)
    if (base === undefined) {
      this.fail('not-found', 'the address of the daemon is unknown, because it is not running', {
        hint: prose`To start the daemon: ${homelab`autopilot install --start`}`,
      })
    }

    return this.present({service, url: base + path}, {text: base + path})
  }
}
