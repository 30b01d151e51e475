import {Args, Flags} from '@oclif/core'
import {ConfigurationCommand} from '../../cli/context/configuration-command.js'
import {confirmFlags} from '../../cli/flags.js'

export default class AuthLogout extends ConfigurationCommand {
  static override args = {context: Args.string({description: 'Context name. Default: the current context.'})}
  static override description =
    'Removes the stored credentials from a context. Logging out keeps the context (saved cluster connection), so you can log in again later.'
  static override examples = ['<%= config.bin %> <%= command.id %>', '<%= config.bin %> <%= command.id %> lab --revoke']
  static override flags = {
    ...confirmFlags,
    revoke: Flags.boolean({description: 'Also delete the API token on the server.'}),
  }
  static override summary = 'Log out of a cluster.'

  override async run() {
    const {args, flags} = await this.parse(AuthLogout)
    const chosen = await this.chosenContext(args.context)
    const context = await this.storedContext(chosen.name)
    const revoked = flags.revoke && (await this.revokeToken(context))
    const changed = await this.dropLogin(context)
    const text = changed
      ? `logged out of ${context.name}${revoked ? ', API token deleted' : ''}`
      : `already logged out of ${context.name}`
    return this.present({context: context.name, changed, revoked}, {text})
  }
}
