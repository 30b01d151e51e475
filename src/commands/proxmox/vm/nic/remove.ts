import {GuestNicRemoveCommand} from '../../../../cli/device/nic-commands.js'

export default class VmNicRemove extends GuestNicRemoveCommand {
  static override summary = 'Remove a network interface from a VM.'
  static override examples = ['<%= config.bin %> <%= command.id %> web net1']
}
