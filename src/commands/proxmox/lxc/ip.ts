import {GuestIpCommand} from '../../../cli/guest/ip-command.js'

export default class LxcIp extends GuestIpCommand {
  static override summary = "Print a container's IP address."
  static override description = `On Proxmox VE 8.1 or later, the command prints the IP address that the running container reports. For stopped containers, and before Proxmox VE 8.1, the command prints the static IP address from the configuration and a note on stderr.

When choosing a guest's IP address, the command prefers the first network interface, and IPv4 over IPv6. The IP address lookup ignores loopback addresses and internal bridges such as docker0.`
  static override hiddenAliases = ['proxmox:ct:ip']
  static override examples = [
    '<%= config.bin %> <%= command.id %> dns',
    '<%= config.bin %> <%= command.id %> dns --all --json',
    'dig @$(<%= config.bin %> <%= command.id %> dns) example.org',
  ]
}
