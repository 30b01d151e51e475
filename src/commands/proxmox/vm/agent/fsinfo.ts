import {GuestRowsCommand} from '../../../../cli/guest/rows-command.js'
import type {Column} from '../../../../cli/output/columns.js'
import {asBytes} from '../../../../cli/output/human.js'
import type {Guest} from '../../../../domain/guest.js'
import type {GuestFileSystem} from '../../../../domain/shell/agent-answers.js'
import {AgentService} from '../../../../services/shell/agent.js'

export default class VmAgentFsinfo extends GuestRowsCommand<GuestFileSystem> {
  static override summary = 'List the mounted file systems of VMs, and their usage.'
  static override description = 'Selectors and --all skip stopped VMs.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> web',
    '<%= config.bin %> <%= command.id %> web --sort usedBytes:desc --json',
    "<%= config.bin %> <%= command.id %> -l 'name=web*'",
  ]

  protected override readonly skipsStopped = true
  protected readonly noun = 'file systems'
  protected readonly columns: readonly Column<GuestFileSystem>[] = [
    {key: 'mountpoint'},
    {key: 'name', header: 'DEVICE'},
    {key: 'type'},
    {key: 'usedBytes', header: 'USED', format: asBytes, align: 'right'},
    {key: 'totalBytes', header: 'SIZE', format: asBytes, align: 'right'},
    {key: 'disks', default: false},
  ]

  protected async rowsOf(vm: Guest) {
    return (await this.use(AgentService)).query(vm, 'get-fsinfo')
  }
}
