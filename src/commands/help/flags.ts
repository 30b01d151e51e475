import {okAsync} from 'neverthrow'
import {globalFlags} from '../../cli/global-flags.js'
import {ListCommand} from '../../cli/list-command.js'
import type {Failure} from '../../domain/failure.js'

interface GlobalFlag {
  readonly flag: string
  readonly env?: string
  readonly description: string
}

export default class HelpFlags extends ListCommand<GlobalFlag> {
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

  protected fetch() {
    const rows = Object.entries(globalFlags).map(([name, flag]) => ({
      flag: `${flag.char === undefined ? '' : `-${flag.char}, `}--${name}${'helpValue' in flag ? ` ${flag.helpValue}` : ''}`,
      description: flag.description ?? '',
      ...(flag.env !== undefined && {env: flag.env}),
    }))
    return okAsync<GlobalFlag[], Failure>(rows)
  }
}
