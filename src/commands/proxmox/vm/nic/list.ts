import {GuestNicListCommand} from '../../../../cli/device/nic-commands.js'

export default class VmNicList extends GuestNicListCommand {
  static override summary = "List a VM's network interfaces."
  static override description = 'The PENDING column shows changes that take effect at the next restart.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> web',
    '<%= config.bin %> <%= command.id %> web --columns key,mac,vlan',
  ]
}
