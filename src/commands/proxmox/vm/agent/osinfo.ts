import {VmAgentQueryCommand} from '../../../../cli/shell/agent-command.js'
import type {AgentReplies} from '../../../../domain/shell/agent-answers.js'
import type {Guest} from '../../../../domain/guest.js'

export default class VmAgentOsinfo extends VmAgentQueryCommand<'get-osinfo'> {
  static override summary = "Show a VM's operating system."
  static override examples = [
    '<%= config.bin %> <%= command.id %> web',
    '<%= config.bin %> <%= command.id %> web --jq .os.prettyName',
  ]

  protected readonly question = 'get-osinfo'

  protected show(os: AgentReplies['get-osinfo'], vm: Guest): object {
    return this.present({...this.about(vm), os})
  }
}
