import {okAsync} from 'neverthrow'
import {ListCommand} from '../../cli/list-command.js'
import type {Failure} from '../../domain/failure.js'

interface CommandSummary {
  readonly command: string
  readonly summary: string
}

export default class HelpAll extends ListCommand<CommandSummary> {
  static override summary = 'List every command with its summary.'
  static override description = 'Each command is on one line, so that you can search the list.'
  static override examples = ['<%= config.bin %> help all', '<%= config.bin %> help all | grep -i snapshot']

  protected readonly columns = [{key: 'command', whole: true}, {key: 'summary'}]
  protected override readonly nameKey = 'command'
  protected readonly noun = 'commands'

  protected fetch() {
    const rows = this.config.commands
      .filter(({hidden, hiddenAliases, id}) => !hidden && !hiddenAliases.includes(id))
      .map(({id, summary = ''}) => ({command: id.replaceAll(':', ' '), summary}))
      .sort((a, b) => (a.command < b.command ? -1 : 1))
    return okAsync<CommandSummary[], Failure>(rows)
  }
}
