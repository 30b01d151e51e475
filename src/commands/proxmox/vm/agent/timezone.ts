import {VmAgentQueryCommand} from '../../../../cli/shell/agent-command.js'
import type {AgentReplies} from '../../../../domain/shell/agent-answers.js'
import type {Guest} from '../../../../domain/guest.js'

export default class VmAgentTimezone extends VmAgentQueryCommand<'get-timezone'> {
  static override summary = "Show a VM's time zone."
  static override examples = ['<%= config.bin %> <%= command.id %> web']

  protected readonly question = 'get-timezone'

  protected show(zone: AgentReplies['get-timezone'], vm: Guest): object {
    return this.present({...this.about(vm), ...zone})
  }
}
