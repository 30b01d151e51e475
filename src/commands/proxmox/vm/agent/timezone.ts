import {VmAgentQueryCommand} from '../../../../cli/guest/agent-query-command.js'
import type {Guest} from '../../../../domain/guest.js'
import type {AgentReplies} from '../../../../domain/shell/agent-answers.js'
import type {AgentService} from '../../../../services/shell/agent.js'

export default class VmAgentTimezone extends VmAgentQueryCommand<AgentReplies['get-timezone']> {
  static override summary = "Show a VM's time zone."
  static override examples = ['<%= config.bin %> <%= command.id %> web', '<%= config.bin %> <%= command.id %> --all']

  protected readonly columns = [{key: 'zone'}, {key: 'offsetSeconds'}]

  protected query(agent: AgentService, vm: Guest) {
    return agent.query(vm, 'get-timezone')
  }
}
