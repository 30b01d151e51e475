import {VmAgentQuestionCommand} from '../../../../cli/shell/agent-command.js'
import type {AgentAnswers} from '../../../../domain/shell/agent-answers.js'
import type {Guest} from '../../../../domain/guest.js'

export default class VmAgentOsinfo extends VmAgentQuestionCommand<'get-osinfo'> {
  static override summary = "Show a VM's operating system."
  static override examples = [
    '<%= config.bin %> <%= command.id %> web',
    '<%= config.bin %> <%= command.id %> web --jq .os.prettyName',
  ]

  protected readonly question = 'get-osinfo'

  protected show(os: AgentAnswers['get-osinfo'], vm: Guest): object {
    return this.present({...this.about(vm), os})
  }
}
