import {listFlags} from '../../../../cli/flags.js'
import {VmAgentQuestionCommand} from '../../../../cli/shell/agent-command.js'
import type {AgentAnswers} from '../../../../domain/shell/agent-answers.js'

export default class VmAgentUsers extends VmAgentQuestionCommand<'get-users'> {
  static override summary = 'List the users logged in to a VM.'
  static override examples = ['<%= config.bin %> <%= command.id %> web']
  static override flags = listFlags

  protected readonly question = 'get-users'

  protected show(rows: AgentAnswers['get-users']): object {
    return this.present([...rows], {
      columns: [{key: 'user'}, {key: 'loginTime', header: 'SINCE'}, {key: 'domain', default: false}],
      empty: 'no users logged in',
    })
  }
}
