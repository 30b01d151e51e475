import {GuestNicListCommand} from '../../../../cli/device/nic-commands.js'

export default class VmNicList extends GuestNicListCommand {
  static override summary = 'List the network interfaces of VMs.'
  static override description = 'The PENDING column shows changes that take effect at the next restart.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> web',
    '<%= config.bin %> <%= command.id %> web --columns key,mac,vlan',
    '<%= config.bin %> <%= command.id %> --all --columns guest,mac,bridge',
  ]
}
