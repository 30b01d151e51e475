import {ConsoleCommand, type ConsoleReport} from '../../../cli/shell/console-command.js'
import {nodeArgument, nodeOf} from '../../../cli/node/argument.js'

export default class NodeConsole extends ConsoleCommand {
  static override summary = 'Open a shell on a node.'
  static override description = [
    'On the node console, root@pam gets a root shell, and other users get a login prompt. The node console does not work with API tokens.',
    'Press Ctrl-] to close the shell. The console sends every key except Ctrl-] to the node, including Ctrl-C.',
    'Exits with code 0 when the shell is closed, or code 3 if the connection is lost.',
  ].join('\n\n')
  static override examples = [
    '<%= config.bin %> <%= command.id %> pve1',
    {
      command: 'echo "pveversion; exit" | <%= config.bin %> <%= command.id %> pve1 --stdin',
      description: 'Run a single command on the node',
    },
  ]
  static override args = nodeArgument

  override async run(): Promise<ConsoleReport> {
    const {args, flags} = await this.parse(NodeConsole)
    return this.runSession(flags, async (service) => {
      const node = this.unwrap(await nodeOf(args, await this.pve()))
      return service.openNode(node)
    })
  }
}
