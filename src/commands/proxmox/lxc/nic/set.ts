import {GuestNicSetCommand, containerNicFlags} from '../../../../cli/device/nic-commands.js'

export default class LxcNicSet extends GuestNicSetCommand {
  static override summary = "Update a container's network interface."
  static override description =
    'Only the network interface settings that you pass are changed. The network interface keeps its MAC address unless you pass --mac.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> dns net0 --bridge vmbr1 --vlan 20',
    '<%= config.bin %> <%= command.id %> dns net0 --ip 192.0.2.53/24 --gateway 192.0.2.1',
  ]
  static override flags = containerNicFlags
}
