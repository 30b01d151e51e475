import {Args} from '@oclif/core'
import {BaseCommand} from '../../../cli/base-command.js'
import {textFlag} from '../../../cli/flags.js'
import {secretFrom} from '../../../cli/terminal/secret.js'
import {AccessService} from '../../../services/access/tokens.js'

export default class UserPassword extends BaseCommand {
  static override summary = 'Change the password of a user.'
  static override description =
    'To change a password, you must be logged in with a password. Proxmox VE does not allow API tokens to change passwords.'
  static override examples = ['<%= config.bin %> <%= command.id %> ann@pve']
  static override args = {user: Args.string({description: 'User ID, e.g. ann@pve.', required: true})}
  static override flags = {
    'password-file': textFlag('Read the new password from this file (mode 0600). Use - for stdin.', 'FILE'),
  }

  async run() {
    const {args, flags} = await this.parse(UserPassword)
    const file = flags['password-file']
    const password = await this.unwrap(
      file === undefined
        ? this.prompt.newSecret(`New password for ${args.user}:`, '--password-file')
        : secretFrom('--password-file', file, this.runtime),
    )
    await this.unwrap((await this.use(AccessService)).changePassword(args.user, password))
    return this.present({user: args.user, changed: true}, {text: `password of ${args.user} changed`})
  }
}
