import {okAsync} from 'neverthrow'
import {globalFlags} from '../../cli/global-flags.js'
import {HelpListCommand} from '../../cli/help-list-command.js'
import type {Failure} from '../../domain/failure.js'

interface GlobalFlag {
  readonly flag: string
  readonly env?: string
  readonly description: string
}

export default class HelpFlags extends HelpListCommand<GlobalFlag> {
  static override description =
    'Global flags work with every command. A flag overrides the environment variable for the same setting.'
  static override examples = ['<%= config.bin %> help flags']
  static override summary = 'List the global flags.'

  protected readonly columns = [
    {key: 'flag', whole: true},
    {key: 'description', whole: true},
    {key: 'env', header: 'VARIABLE', whole: true},
  ]
  protected override readonly nameKey = 'flag'
  protected readonly noun = 'flags'
  protected readonly termHeader = 'FLAG'

  protected explain({description, env, flag}: GlobalFlag) {
    return {term: flag, meaning: env === undefined ? description : `${description}\nVariable: ${env}`}
  }

  protected fetch() {
    const rows = Object.entries(globalFlags).map(([name, flag]) => ({
      flag: `${flag.char === undefined ? '' : `-${flag.char}, `}--${name}${'helpValue' in flag ? ` ${flag.helpValue}` : ''}`,
      description: flag.description ?? '',
      ...(flag.env !== undefined && {env: flag.env}),
    }))
    return okAsync<GlobalFlag[], Failure>(rows)
  }
}
