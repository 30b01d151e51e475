import {VmAgentQueryCommand} from '../../../../cli/shell/agent-command.js'
import type {AgentReplies} from '../../../../domain/shell/agent-answers.js'
import type {Guest} from '../../../../domain/guest.js'

export default class VmAgentHostname extends VmAgentQueryCommand<'get-host-name'> {
  static override summary = "Print a VM's hostname."
  static override examples = ['<%= config.bin %> <%= command.id %> web']

  protected readonly question = 'get-host-name'

  protected show({hostname}: AgentReplies['get-host-name'], vm: Guest): object {
    return this.present({...this.about(vm), hostname}, {text: hostname})
  }
}
