import {contextColumns, type ContextRow} from '../../cli/context/fields.js'
import {listContexts} from '../../cli/context/list.js'
import {ListCommand} from '../../cli/list-command.js'

export default class ContextList extends ListCommand<ContextRow> {
  static override hiddenAliases = ['context:ls']
  static override examples = ['<%= config.bin %> <%= command.id %>', '<%= config.bin %> <%= command.id %> -o name']
  static override summary = 'List contexts.'

  protected readonly columns = contextColumns
  protected readonly noun = 'contexts'

  protected fetch() {
    return listContexts(this.environment)
  }
}
