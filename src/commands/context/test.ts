import {Args} from '@oclif/core'
import {ConfigurationCommand} from '../../cli/context/configuration-command.js'
import {checkedLoginFields, type CheckedLogin} from '../../cli/context/fields.js'

export default class ContextTest extends ConfigurationCommand<CheckedLogin> {
  static override args = {name: Args.string({description: 'Context name. Default: the current context.'})}
  static override description =
    'Checks the server certificate and your credentials. Exits with code 3 if the server is unreachable, or code 4 if the login is rejected.'
  static override examples = ['<%= config.bin %> <%= command.id %>', '<%= config.bin %> <%= command.id %> lab']
  static override summary = 'Test the connection to a cluster.'

  override async run(): Promise<CheckedLogin> {
    const {args} = await this.parse(ContextTest)
    const checked = await this.checkLogin(await this.chosenContext(args.name))
    return this.present(checked, {columns: checkedLoginFields})
  }
}
