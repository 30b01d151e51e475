import {GuestIpCommand} from '../../../cli/guest/ip-command.js'

export default class VmIp extends GuestIpCommand {
  static override summary = "Print a VM's IP address."
  static override description = `The command asks the QEMU guest agent for the IP address. If the agent is unavailable, it prints the static address from the cloud-init settings and a note on stderr.

The command prefers the first network interface, and IPv4 over IPv6. It ignores loopback addresses and internal bridges such as docker0.`
  static override examples = [
    '<%= config.bin %> <%= command.id %> web',
    '<%= config.bin %> <%= command.id %> web --net 1 --family 6',
    '<%= config.bin %> <%= command.id %> web --cidr 192.0.2.0/24 --json',
    '<%= config.bin %> <%= command.id %> -l tag=prod',
    'curl "http://$(<%= config.bin %> <%= command.id %> web)/"',
  ]
}
