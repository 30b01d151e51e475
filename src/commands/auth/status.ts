import {Args} from '@oclif/core'
import {ConfigurationCommand} from '../../cli/context/configuration-command.js'
import {checkedLoginFields, type CheckedLogin} from '../../cli/context/fields.js'

export default class AuthStatus extends ConfigurationCommand<CheckedLogin> {
  static override args = {context: Args.string({description: 'Context name. Default: the current context.'})}
  static override examples = ['<%= config.bin %> <%= command.id %>', '<%= config.bin %> <%= command.id %> --json']
  static override summary = 'Show the current login and check that it works.'
  static override description = 'Exits with code 4 if the cluster rejects your credentials.'

  protected override readonly queryKind = 'details'

  override async run(): Promise<CheckedLogin> {
    const {args} = await this.parse(AuthStatus)
    const checked = await this.checkLogin(await this.chosenContext(args.context))
    return this.present(checked, {columns: checkedLoginFields})
  }
}
