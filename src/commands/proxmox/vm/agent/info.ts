import {VmAgentQueryCommand} from '../../../../cli/guest/agent-query-command.js'
import type {Guest} from '../../../../domain/guest.js'
import type {AgentReplies} from '../../../../domain/shell/agent-answers.js'
import type {AgentService} from '../../../../services/shell/agent.js'

export default class VmAgentInfo extends VmAgentQueryCommand<AgentReplies['info']> {
  static override summary = "Show the guest agent's version and supported commands."
  static override examples = [
    '<%= config.bin %> <%= command.id %> web',
    '<%= config.bin %> <%= command.id %> web --jq ".disabled[]"',
    '<%= config.bin %> <%= command.id %> --all',
  ]

  protected readonly columns = [{key: 'version'}, {key: 'enabled', default: false}, {key: 'disabled'}]

  protected query(agent: AgentService, vm: Guest) {
    return agent.query(vm, 'info')
  }
}
