import {listFlags} from '../../../../cli/flags.js'
import {asBytes} from '../../../../cli/output/human.js'
import {VmAgentQueryCommand} from '../../../../cli/shell/agent-command.js'
import type {AgentReplies} from '../../../../domain/shell/agent-answers.js'

export default class VmAgentFsinfo extends VmAgentQueryCommand<'get-fsinfo'> {
  static override summary = "List a VM's mounted file systems and their usage."
  static override examples = [
    '<%= config.bin %> <%= command.id %> web',
    '<%= config.bin %> <%= command.id %> web --sort usedBytes:desc --json',
  ]
  static override flags = listFlags

  protected readonly question = 'get-fsinfo'

  protected show(rows: AgentReplies['get-fsinfo']): object {
    return this.present([...rows], {
      columns: [
        {key: 'mountpoint'},
        {key: 'name', header: 'DEVICE'},
        {key: 'type'},
        {key: 'usedBytes', header: 'USED', format: asBytes, align: 'right'},
        {key: 'totalBytes', header: 'SIZE', format: asBytes, align: 'right'},
        {key: 'disks', default: false},
      ],
      empty: 'no file systems found',
    })
  }
}
