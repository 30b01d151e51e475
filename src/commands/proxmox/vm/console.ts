import {GuestConsoleCommand, vmConsoleFlags} from '../../../cli/shell/console-command.js'

export default class VmConsole extends GuestConsoleCommand {
  static override summary = "Open a VM's serial console."
  static override description = [
    `Press Ctrl-] to disconnect. Every other key goes to the VM, including Ctrl-C.

The text console works only if the VM has a serial port. To add one, run "vm config set NAME serial0=socket" and restart the VM. The guest OS must offer a login on that port, as most cloud images do. If a Linux VM does not, add console=ttyS0 to the kernel command line and run a getty on ttyS0.

A serial console cannot detect your terminal size. To set it, run "stty rows 50 columns 120" in the VM.`,
    'Before Proxmox VE 9, consoles require a password login and do not accept API tokens. The exit code is 0 when the console session ends normally, and 3 if the connection is lost.',
  ].join('\n\n')
  static override examples = [
    '<%= config.bin %> <%= command.id %> web',
    '<%= config.bin %> <%= command.id %> web --serial serial1 --escape ctrl-a',
    {
      command: '<%= config.bin %> <%= command.id %> web --web',
      description: 'Open the graphical console, which Windows and installers need',
    },
    {
      command: 'echo | <%= config.bin %> <%= command.id %> web --stdin',
      description: 'Send Enter to the console and print the response',
    },
  ]
  static override flags = vmConsoleFlags

  protected override readonly advice = 'Press Enter if the screen stays empty'
}
