import {listFlags} from '../../../../cli/flags.js'
import {asBytes} from '../../../../cli/output/human.js'
import {VmAgentCommand} from '../../../../cli/shell/agent-command.js'

export default class VmAgentFstrim extends VmAgentCommand {
  static override summary = "Trim a VM's file systems to release unused space."
  static override description =
    'After a trim, the storage reclaims unused space only for disks that have the "discard" option enabled.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> web',
    '<%= config.bin %> <%= command.id %> web --json',
  ]
  static override flags = listFlags

  override async run() {
    const {agent, vm} = await this.target()
    const paths = await this.unwrap(agent.trim(vm))
    const trimmedBytes = paths.reduce((sum, path) => sum + (path.trimmedBytes ?? 0), 0)
    return this.present(
      {...this.about(vm), trimmedBytes, paths},
      {
        rows: paths,
        columns: [
          {key: 'path'},
          {key: 'trimmedBytes', header: 'TRIMMED', format: asBytes, align: 'right'},
          {key: 'error'},
        ],
        empty: 'the guest has no file system that can be trimmed',
      },
    )
  }
}
