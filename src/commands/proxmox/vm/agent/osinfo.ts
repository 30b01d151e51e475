import {VmAgentQueryCommand} from '../../../../cli/guest/agent-query-command.js'
import type {Guest} from '../../../../domain/guest.js'
import type {AgentReplies} from '../../../../domain/shell/agent-answers.js'
import type {AgentService} from '../../../../services/shell/agent.js'

export default class VmAgentOsinfo extends VmAgentQueryCommand<{os: AgentReplies['get-osinfo']}> {
  static override summary = "Show a VM's operating system."
  static override examples = [
    '<%= config.bin %> <%= command.id %> web',
    '<%= config.bin %> <%= command.id %> web --jq .os.prettyName',
    '<%= config.bin %> <%= command.id %> --all',
  ]

  protected readonly columns = [
    {key: 'os.prettyName', header: 'OS'},
    {key: 'os.kernelRelease', header: 'KERNEL'},
    {key: 'os.id', default: false},
    {key: 'os.versionId', default: false},
    {key: 'os.machine', default: false},
  ]

  protected query(agent: AgentService, vm: Guest) {
    return agent.query(vm, 'get-osinfo').map((os) => ({os}))
  }
}
