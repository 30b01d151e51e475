import {VmAgentQuestionCommand} from '../../../../cli/shell/agent-command.js'
import type {AgentAnswers} from '../../../../domain/shell/agent-answers.js'
import type {Guest} from '../../../../domain/guest.js'

export default class VmAgentTimezone extends VmAgentQuestionCommand<'get-timezone'> {
  static override summary = "Show a VM's time zone."
  static override examples = ['<%= config.bin %> <%= command.id %> web']

  protected readonly question = 'get-timezone'

  protected show(zone: AgentAnswers['get-timezone'], vm: Guest): object {
    return this.present({...this.about(vm), ...zone})
  }
}
