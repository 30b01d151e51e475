import {Args} from '@oclif/core'
import {LoginCommand, type LoggedIn} from '../../cli/context/login-command.js'
import {authLoginFlags} from '../../cli/context/login-flags.js'

export default class AuthLogin extends LoginCommand {
  static override args = {url: Args.string({description: 'URL of a node, e.g. https://pve1.lan:8006', required: true})}
  static override description = [
    'Shows the server certificate and asks whether to trust it. The login verifies your credentials and saves the cluster connection under a name, called a context.',
    'If you log in with a password, you can create an API token and store the token instead of the password. The new token has all the permissions of its user, unless you restrict the token with --role.',
    'After a node gets a new certificate, log in again with only the URL. Once you confirm the new fingerprint, it is saved in the contexts that trusted the old one, and their tokens are kept. A login with a new --name renews nothing. --yes never confirms a fingerprint.',
    'Secrets are stored in a separate file that only you can read (mode 0600). Passwords and token secrets are never printed.',
  ].join('\n\n')
  static override examples = [
    '<%= config.bin %> <%= command.id %> https://pve1.lan:8006',
    '<%= config.bin %> <%= command.id %> https://pve1.lan:8006 --user root@pam --create-token --role PVEAuditor',
    `pass show pve/homelab | <%= config.bin %> <%= command.id %> https://pve1.lan:8006 --fingerprint "$FINGERPRINT" --token-id 'automation@pve!homelab' --secret-stdin`,
  ]
  static override flags = authLoginFlags
  static override summary = 'Log in to a cluster.'

  override async run(): Promise<LoggedIn> {
    const {args, flags} = await this.parse(AuthLogin)
    const loggedIn = await this.login(args.url, flags)
    return this.present(loggedIn, {text: this.sentence(loggedIn)})
  }
}
