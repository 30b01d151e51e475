import {VmAgentQueryCommand} from '../../../../cli/shell/agent-command.js'
import type {AgentReplies} from '../../../../domain/shell/agent-answers.js'
import type {Guest} from '../../../../domain/guest.js'

export default class VmAgentTime extends VmAgentQueryCommand<'get-time'> {
  static override summary = "Show a VM's clock and its offset from this machine's clock."
  static override description =
    "The reported offset of the VM's clock is approximate, because it includes the latency of the API request."
  static override examples = [
    '<%= config.bin %> <%= command.id %> web',
    '<%= config.bin %> <%= command.id %> web --jq .aheadSeconds',
  ]

  protected readonly question = 'get-time'

  protected show({timeMs}: AgentReplies['get-time'], vm: Guest): object {
    const time = new Date(timeMs).toISOString()
    const aheadSeconds = Math.round((timeMs - this.runtime.now()) / 100) / 10
    return this.present({...this.about(vm), time, aheadSeconds})
  }
}
