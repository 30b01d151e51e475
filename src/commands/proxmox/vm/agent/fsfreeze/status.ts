import {VmAgentCommand} from '../../../../../cli/shell/agent-command.js'
import type {Guest} from '../../../../../domain/guest.js'
import type {AgentService} from '../../../../../services/shell/agent.js'

export default class VmAgentFsfreezeStatus extends VmAgentCommand {
  static override summary = "Show whether a VM's file systems are frozen."
  static override examples = [
    '<%= config.bin %> <%= command.id %> db',
    '<%= config.bin %> <%= command.id %> db --jq .frozen',
  ]

  protected override readonly queryKind = 'details'

  protected async notify(agent: AgentService, vm: Guest): Promise<object> {
    const frozen = await this.unwrap(agent.isFrozen(vm))
    return this.present({...this.about(vm), frozen}, {text: frozen ? 'frozen' : 'thawed'})
  }
}
