import {Args} from '@oclif/core'
import {ConfigurationCommand} from '../../cli/context/configuration-command.js'

export default class ContextUse extends ConfigurationCommand<{name: string; changed: boolean; file: string}> {
  static override args = {name: Args.string({description: 'Context name.', required: true})}
  static override examples = ['<%= config.bin %> <%= command.id %> lab']
  static override summary = 'Set the current context.'

  override async run(): Promise<{name: string; changed: boolean; file: string}> {
    const {args} = await this.parse(ContextUse)
    const changed = await this.useContext(args.name)
    const text = `${args.name} is ${changed ? 'now' : 'already'} the current context`
    return this.present({name: args.name, changed, file: this.userFile}, {text})
  }
}
