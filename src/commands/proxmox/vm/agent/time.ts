import {VmAgentQueryCommand} from '../../../../cli/guest/agent-query-command.js'
import {asTime} from '../../../../cli/output/human.js'
import type {Guest} from '../../../../domain/guest.js'
import type {AgentService} from '../../../../services/shell/agent.js'

export default class VmAgentTime extends VmAgentQueryCommand<{time: string; aheadSeconds: number}> {
  static override summary = "Show a VM's clock and its offset from this machine's clock."
  static override description =
    "The reported offset of the VM's clock is approximate, because it includes the latency of the API request."
  static override examples = [
    '<%= config.bin %> <%= command.id %> web',
    '<%= config.bin %> <%= command.id %> web --jq .aheadSeconds',
    '<%= config.bin %> <%= command.id %> --all',
  ]

  protected readonly columns = [{key: 'time', format: asTime}, {key: 'aheadSeconds'}]

  protected query(agent: AgentService, vm: Guest) {
    return agent.query(vm, 'get-time').map(({timeMs}) => ({
      time: new Date(timeMs).toISOString(),
      aheadSeconds: Math.round((timeMs - this.runtime.now()) / 100) / 10,
    }))
  }
}
