import {memoryFlag} from '../../../cli/flags.js'
import {GuestSetCommand} from '../../../cli/guest-config/settings-command.js'

export default class LxcSet extends GuestSetCommand {
  static override summary = 'Change the memory, CPU cores and other settings of containers.'
  static override hiddenAliases = ['proxmox:ct:set']
  static override examples = [
    '<%= config.bin %> <%= command.id %> dns --memory 1GiB',
    '<%= config.bin %> <%= command.id %> dns --no-on-boot',
    '<%= config.bin %> <%= command.id %> dns nameserver=192.0.2.53',
  ]
  static override flags = {
    swap: memoryFlag({description: 'Amount of swap, e.g. 512MiB, or 0 for none.'}),
    ...GuestSetCommand.flags,
  }
}
