import {GuestRowsCommand} from '../../../../cli/guest/rows-command.js'
import {asTime} from '../../../../cli/output/human.js'
import type {Guest} from '../../../../domain/guest.js'
import type {AgentReplies} from '../../../../domain/shell/agent-answers.js'
import {AgentService} from '../../../../services/shell/agent.js'

export default class VmAgentUsers extends GuestRowsCommand<AgentReplies['get-users'][number]> {
  static override summary = 'List the users logged in to a VM.'
  static override examples = ['<%= config.bin %> <%= command.id %> web', '<%= config.bin %> <%= command.id %> --all']

  protected override readonly skipsStopped = true
  protected readonly noun = 'logged-in users'
  protected readonly columns = [
    {key: 'user'},
    {key: 'loginTime', header: 'SINCE', format: asTime},
    {key: 'domain', default: false},
  ]

  protected async rowsOf(vm: Guest) {
    return (await this.use(AgentService)).query(vm, 'get-users')
  }
}
