import {GuestNicAddCommand} from '../../../../cli/device/nic-commands.js'

export default class LxcNicAdd extends GuestNicAddCommand {
  static override summary = 'Add a network interface to a container.'
  static override description = `A running container gets the new network interface immediately.

The NIC argument accepts these options: name, bridge, vlan, ip, gateway, ip6, gateway6, mac, firewall, rate (MB/s), mtu, trunks and link-down.`
  static override examples = [
    '<%= config.bin %> <%= command.id %> dns bridge=vmbr0,ip=dhcp',
    '<%= config.bin %> <%= command.id %> dns name=eth1,bridge=vmbr0,vlan=20,ip=192.0.2.53/24,gateway=192.0.2.1',
  ]
}
