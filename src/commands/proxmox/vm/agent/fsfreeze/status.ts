import {VmAgentQueryCommand} from '../../../../../cli/guest/agent-query-command.js'
import type {Guest} from '../../../../../domain/guest.js'
import type {AgentService} from '../../../../../services/shell/agent.js'

export default class VmAgentFsfreezeStatus extends VmAgentQueryCommand<{frozen: boolean}> {
  static override summary = "Show whether a VM's file systems are frozen."
  static override examples = [
    '<%= config.bin %> <%= command.id %> db',
    '<%= config.bin %> <%= command.id %> db --jq .frozen',
    '<%= config.bin %> <%= command.id %> --all',
  ]

  protected readonly columns = [{key: 'frozen'}]

  protected query(agent: AgentService, vm: Guest) {
    return agent.isFrozen(vm).map((frozen) => ({frozen}))
  }

  protected override text({frozen}: {frozen: boolean}): string {
    return frozen ? 'frozen' : 'thawed'
  }
}
