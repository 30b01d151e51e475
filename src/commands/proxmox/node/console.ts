import {nodeArgument, nodeOf} from '../../../cli/node/argument.js'
import {ConsoleCommand, type ConsoleReport} from '../../../cli/shell/console-command.js'

export default class NodeConsole extends ConsoleCommand {
  static override summary = 'Open a shell on a node.'
  static override description = [
    'With its password, root@pam gets a root shell. Other users and API tokens get a login prompt. API tokens need Proxmox VE 9.',
    '--stdin waits for the prompt of the root shell, and exits with code 4 at a login prompt.',
    'Press Ctrl-] to close the shell. Every other key goes to the node, including Ctrl-C.',
    'Exits with code 0 when the shell is closed, or code 3 if the connection is lost.',
  ].join('\n\n')
  static override examples = [
    '<%= config.bin %> <%= command.id %> pve1',
    {
      command: 'echo "pveversion; exit" | <%= config.bin %> <%= command.id %> pve1 --stdin --linger 1m',
      description: 'Run a single command on the node, with the password login of root@pam',
    },
  ]
  static override args = nodeArgument

  protected override readonly startsShell = true

  override async run(): Promise<ConsoleReport> {
    const {args, flags} = await this.parse(NodeConsole)
    return this.runSession(flags, async (service) => {
      const node = this.unwrap(await nodeOf(args, await this.pve()))
      return service.openNode(node)
    })
  }
}
