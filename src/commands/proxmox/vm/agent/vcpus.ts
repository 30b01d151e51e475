import {GuestRowsCommand} from '../../../../cli/guest/rows-command.js'
import type {Guest} from '../../../../domain/guest.js'
import type {AgentReplies} from '../../../../domain/shell/agent-answers.js'
import {AgentService} from '../../../../services/shell/agent.js'

export default class VmAgentVcpus extends GuestRowsCommand<AgentReplies['get-vcpus'][number]> {
  static override summary = "List a VM's virtual CPUs."
  static override examples = ['<%= config.bin %> <%= command.id %> web', '<%= config.bin %> <%= command.id %> --all']

  protected override readonly skipsStopped = true
  protected readonly noun = 'CPUs'
  protected readonly columns = [
    {key: 'id', header: 'CPU'},
    {key: 'online'},
    {key: 'canOffline', header: 'CAN GO OFFLINE'},
  ]

  protected async rowsOf(vm: Guest) {
    return (await this.use(AgentService)).query(vm, 'get-vcpus')
  }
}
