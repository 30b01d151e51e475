import {VmAgentQueryCommand} from '../../../../cli/guest/agent-query-command.js'
import type {Guest} from '../../../../domain/guest.js'
import type {AgentService} from '../../../../services/shell/agent.js'

export default class VmAgentPing extends VmAgentQueryCommand<{answering: boolean}> {
  static override summary = "Check whether a VM's guest agent responds."
  static override description =
    'The exit code is 0 if the guest agent responds, and 6 if it does not. If the guest agent ping fails, the error tells you whether the agent is disabled, the VM is stopped, or the agent did not reply.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> web',
    '<%= config.bin %> <%= command.id %> web --json',
    '<%= config.bin %> <%= command.id %> --all',
  ]

  protected readonly columns = [{key: 'answering'}]

  protected query(agent: AgentService, vm: Guest) {
    return agent.ping(vm).map(() => ({answering: true}))
  }

  protected override text(_reply: object, vm: Guest): string {
    return `the guest agent of ${vm.name ?? vm.vmid} responds`
  }
}
