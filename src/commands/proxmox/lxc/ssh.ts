import {GuestSshCommand} from '../../../cli/guest/ssh-command.js'

export default class LxcSsh extends GuestSshCommand {
  static override summary = 'Connect to a container over SSH.'
  static override description = `The command looks up the container's IP address and runs your ssh client, with your usual SSH configuration and keys. Put ssh options or a remote command after --.

The first host key of a container that this machine created is accepted. If the container has no SSH server, use "lxc console" or "lxc exec".

The exit code is the remote command's exit code, or 255 if ssh fails.`
  static override examples = [
    '<%= config.bin %> <%= command.id %> dns',
    '<%= config.bin %> <%= command.id %> dns -- uptime',
  ]
}
