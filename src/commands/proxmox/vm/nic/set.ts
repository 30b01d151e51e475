import {GuestNicSetCommand, vmNicFlags} from '../../../../cli/device/nic-commands.js'

export default class VmNicSet extends GuestNicSetCommand {
  static override summary = "Update a VM's network interface."
  static override description =
    'Only the network interface settings that you pass are changed. The network interface keeps its MAC address unless you pass --mac.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> web net0 --bridge vmbr1 --vlan 20',
    '<%= config.bin %> <%= command.id %> web net0 --link-down',
    '<%= config.bin %> <%= command.id %> web net0 --vlan none --rate 12.5',
  ]
  static override flags = vmNicFlags
}
