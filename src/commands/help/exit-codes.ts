import {okAsync} from 'neverthrow'
import {HelpListCommand} from '../../cli/help-list-command.js'
import {exitCodeTable, type ExitCodeMeaning, type Failure} from '../../domain/failure.js'

export default class HelpExitCodes extends HelpListCommand<ExitCodeMeaning> {
  static override description =
    'Exit codes are the same with and without --json. In JSON output, the `error.code` field identifies the error more precisely.'
  static override examples = ['<%= config.bin %> help exit-codes', '<%= config.bin %> help exit-codes --json']
  static override summary = 'List the exit codes and their meanings.'

  protected readonly columns = [
    {key: 'code', align: 'right' as const},
    {key: 'meaning'},
    {key: 'kinds', header: 'ERROR CODES', default: false},
  ]
  protected readonly noun = 'exit codes'
  protected readonly termHeader = 'CODE'

  protected explain({code, meaning}: ExitCodeMeaning) {
    return {term: String(code).padStart(this.termHeader.length), meaning}
  }

  protected fetch() {
    return okAsync<ExitCodeMeaning[], Failure>(exitCodeTable())
  }
}
