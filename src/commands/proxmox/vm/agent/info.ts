import {VmAgentQueryCommand} from '../../../../cli/shell/agent-command.js'
import type {AgentReplies} from '../../../../domain/shell/agent-answers.js'
import type {Guest} from '../../../../domain/guest.js'

export default class VmAgentInfo extends VmAgentQueryCommand<'info'> {
  static override summary = "Show the guest agent's version and supported commands."
  static override examples = [
    '<%= config.bin %> <%= command.id %> web',
    '<%= config.bin %> <%= command.id %> web --jq ".disabled[]"',
  ]

  protected readonly question = 'info'

  protected show(info: AgentReplies['info'], vm: Guest): object {
    return this.present({...this.about(vm), ...info})
  }
}
