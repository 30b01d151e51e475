import {GuestSshCommand} from '../../../cli/guest/ssh-command.js'

export default class VmSsh extends GuestSshCommand {
  static override summary = 'Connect to a VM over SSH.'
  static override description = `The command looks up the VM's IP address and runs your ssh client, with your usual SSH configuration and keys. Put ssh options or a remote command after --.

The host key is read through the guest agent. If that fails, the first key of a VM that this machine created is accepted. Your known_hosts files are not changed for these VMs.

The exit code is the remote command's exit code, or 255 if ssh fails.`
  static override examples = [
    '<%= config.bin %> <%= command.id %> web',
    '<%= config.bin %> <%= command.id %> web --user debian -- -L 8080:localhost:80',
    '<%= config.bin %> <%= command.id %> web --net 1 -- uptime',
    '<%= config.bin %> <%= command.id %> web --jump',
    '<%= config.bin %> <%= command.id %> web --dry-run',
  ]
}
