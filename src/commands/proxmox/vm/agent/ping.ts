import {VmAgentCommand} from '../../../../cli/shell/agent-command.js'
import type {Guest} from '../../../../domain/guest.js'
import type {AgentService} from '../../../../services/shell/agent.js'

export default class VmAgentPing extends VmAgentCommand {
  static override summary = "Check whether a VM's guest agent responds."
  static override description =
    'The exit code is 0 if the guest agent responds, and 6 if it does not. If the guest agent ping fails, the error tells you whether the agent is disabled, the VM is stopped, or the agent did not reply.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> web',
    '<%= config.bin %> <%= command.id %> web --json',
  ]

  protected async notify(agent: AgentService, vm: Guest): Promise<object> {
    await this.unwrap(agent.ping(vm))
    return this.present(
      {...this.about(vm), answering: true},
      {text: `the guest agent of ${vm.name ?? vm.vmid} responds`},
    )
  }
}
