import {AutopilotCommand} from '../../autopilot/cli/command.js'
import {dashboardLogin} from '../../autopilot/cli/login-link.js'
import {isLoopbackUrl} from '../../autopilot/core/state/daemons.js'
import {LOGIN_LINK_MINUTES} from '../../autopilot/server/dashboard/access/login-codes.js'
import {phoneAccessText} from '../../autopilot/setup/install/install.js'

export default class AutopilotDashboard extends AutopilotCommand {
  static override summary = 'Print a login link for the dashboard.'
  static override description = [
    `The link works once and expires after ${LOGIN_LINK_MINUTES} minutes. The browser that opens it gets full access to the dashboard, and stays logged in for 30 days.`,
    'The link uses `dashboard.url` from the config file, or else the address that the daemon listens on. Exits with code 5 if the daemon is not running.',
  ].join('\n\n')
  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    {description: 'Open the dashboard in your browser', command: 'xdg-open "$(<%= config.bin %> <%= command.id %>)"'},
  ]

  protected override readonly needsLinux = 'backup'
  protected override readonly needsGuests = false

  async run() {
    await this.parse(AutopilotDashboard)
    const login = this.unwrap(dashboardLogin(await this.open(), this.environment.uid))
    const others = login.addresses.filter((address) => address !== login.url)
    if (others.length > 0) this.note(`the dashboard also listens on ${others.join(', ')}`)
    if (login.fingerprint !== undefined) this.note(`certificate fingerprint (SHA-256): ${login.fingerprint}`)
    if (isLoopbackUrl(login.url) && others.length === 0) this.note(phoneAccessText(this.environment))

    this.note(`open this link within ${LOGIN_LINK_MINUTES} minutes; it works once:`)
    return this.present(login, {text: login.loginUrl})
  }
}
