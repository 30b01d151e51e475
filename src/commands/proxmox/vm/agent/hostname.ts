import {VmAgentQueryCommand} from '../../../../cli/guest/agent-query-command.js'
import type {Guest} from '../../../../domain/guest.js'
import type {AgentReplies} from '../../../../domain/shell/agent-answers.js'
import type {AgentService} from '../../../../services/shell/agent.js'

export default class VmAgentHostname extends VmAgentQueryCommand<AgentReplies['get-host-name']> {
  static override summary = "Print a VM's hostname."
  static override examples = ['<%= config.bin %> <%= command.id %> web', '<%= config.bin %> <%= command.id %> --all']

  protected readonly columns = [{key: 'hostname'}]

  protected query(agent: AgentService, vm: Guest) {
    return agent.query(vm, 'get-host-name')
  }

  protected override text({hostname}: AgentReplies['get-host-name']): string {
    return hostname
  }
}
