import {GuestNicRemoveCommand} from '../../../../cli/device/nic-commands.js'

export default class LxcNicRemove extends GuestNicRemoveCommand {
  static override summary = 'Remove a network interface from a container.'
  static override examples = ['<%= config.bin %> <%= command.id %> dns net1']
}
