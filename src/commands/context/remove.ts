import {Args} from '@oclif/core'
import {ConfigurationCommand} from '../../cli/context/configuration-command.js'
import {ifExistsFlag, confirmFlags} from '../../cli/flags.js'

export default class ContextRemove extends ConfigurationCommand<{name: string; removed: boolean}> {
  static override hiddenAliases = ['context:rm']
  static override args = {name: Args.string({description: 'Context name.', required: true})}
  static override description =
    'Removes the context (saved cluster connection) and its stored secret from your configuration. Nothing on the cluster is changed.'
  static override examples = ['<%= config.bin %> <%= command.id %> lab --yes']
  static override flags = {...confirmFlags, ...ifExistsFlag}
  static override summary = 'Remove a context.'

  override async run(): Promise<{name: string; removed: boolean}> {
    const {args, flags} = await this.parse(ContextRemove)
    const context = await this.storedContext(args.name)
    await this.confirmed(`Remove context ${context.name} from ${context.file}?`, flags.yes)
    const removed = await this.dropContext(context)
    return this.present({name: args.name, removed}, {text: `removed ${args.name}`})
  }
}
