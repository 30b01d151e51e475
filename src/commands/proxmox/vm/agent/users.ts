import {listFlags} from '../../../../cli/flags.js'
import {VmAgentQueryCommand} from '../../../../cli/shell/agent-command.js'
import type {AgentReplies} from '../../../../domain/shell/agent-answers.js'

export default class VmAgentUsers extends VmAgentQueryCommand<'get-users'> {
  static override summary = 'List the users logged in to a VM.'
  static override examples = ['<%= config.bin %> <%= command.id %> web']
  static override flags = listFlags

  protected readonly question = 'get-users'

  protected show(rows: AgentReplies['get-users']): object {
    return this.present([...rows], {
      columns: [{key: 'user'}, {key: 'loginTime', header: 'SINCE'}, {key: 'domain', default: false}],
      empty: 'no users logged in',
    })
  }
}
