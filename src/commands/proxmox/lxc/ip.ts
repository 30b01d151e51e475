import {GuestIpCommand} from '../../../cli/guest/ip-command.js'

export default class LxcIp extends GuestIpCommand {
  static override summary = "Print a container's IP address."
  static override description = `On Proxmox VE 8.1 or later, the command prints the IP address that the running container reports. For stopped containers, and on older versions, it prints the static address from the configuration and a note on stderr.

The command prefers the first network interface, and IPv4 over IPv6. It ignores loopback addresses and internal bridges such as docker0.`
  static override examples = [
    '<%= config.bin %> <%= command.id %> dns',
    '<%= config.bin %> <%= command.id %> dns --all --json',
    'dig @$(<%= config.bin %> <%= command.id %> dns) example.org',
  ]
}
