import {GuestConsoleCommand} from '../../../cli/shell/console-command.js'

export default class LxcConsole extends GuestConsoleCommand {
  static override summary = "Open a container's console."
  static override description = [
    "The console shows the container's login prompt. Press Ctrl-] to disconnect; programs in the container keep running. Every other key goes to the container, including Ctrl-C.",
    'Before Proxmox VE 9, consoles require a password login and do not accept API tokens. The exit code is 0 when the console session ends normally, and 3 if the connection is lost.',
  ].join('\n\n')
  static override examples = [
    '<%= config.bin %> <%= command.id %> dns',
    '<%= config.bin %> <%= command.id %> dns --escape ctrl-a',
    {
      command: 'echo | <%= config.bin %> <%= command.id %> dns --stdin',
      description: 'Send Enter to the console and print the response',
    },
  ]

  protected override readonly advice = 'Press Enter if the screen stays empty'
}
