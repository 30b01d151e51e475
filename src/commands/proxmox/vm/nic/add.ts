import {GuestNicAddCommand} from '../../../../cli/device/nic-commands.js'

export default class VmNicAdd extends GuestNicAddCommand {
  static override summary = 'Add a network interface to a VM.'
  static override description = `A running VM gets the new network interface immediately.

The NIC argument accepts these options: bridge, vlan, model, mac, firewall, rate (MB/s), mtu, queues, trunks and link-down.`
  static override examples = [
    '<%= config.bin %> <%= command.id %> web bridge=vmbr0',
    '<%= config.bin %> <%= command.id %> web bridge=vmbr0,vlan=20,model=virtio,firewall',
  ]
}
