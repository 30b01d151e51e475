import {GuestSshCommand} from '../../../cli/guest/ssh-command.js'

export default class GuestSsh extends GuestSshCommand {
  static override summary = 'Connect to a VM or container over SSH.'
  static override description =
    'The command works like "vm ssh" for a VM, and like "lxc ssh" for a container. Put ssh options or a remote command after --.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> web',
    '<%= config.bin %> <%= command.id %> dns -- uptime',
  ]
}
