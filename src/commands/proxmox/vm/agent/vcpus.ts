import {listFlags} from '../../../../cli/flags.js'
import {VmAgentQueryCommand} from '../../../../cli/shell/agent-command.js'
import type {AgentReplies} from '../../../../domain/shell/agent-answers.js'

export default class VmAgentVcpus extends VmAgentQueryCommand<'get-vcpus'> {
  static override summary = "List a VM's virtual CPUs."
  static override examples = ['<%= config.bin %> <%= command.id %> web']
  static override flags = listFlags

  protected readonly question = 'get-vcpus'

  protected show(rows: AgentReplies['get-vcpus']): object {
    return this.present([...rows], {
      columns: [{key: 'id', header: 'CPU'}, {key: 'online'}, {key: 'canOffline', header: 'CAN GO OFFLINE'}],
    })
  }
}
