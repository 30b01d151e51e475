import {GuestSetCommand, swapFlag} from '../../../cli/guest-config/settings-command.js'

export default class LxcSet extends GuestSetCommand {
  static override summary = 'Change the memory, CPU cores and other settings of containers.'
  static override hiddenAliases = ['proxmox:ct:set']
  static override examples = [
    '<%= config.bin %> <%= command.id %> dns --memory 1GiB',
    '<%= config.bin %> <%= command.id %> dns --no-on-boot',
    '<%= config.bin %> <%= command.id %> dns nameserver=192.0.2.53',
  ]
  static override flags = {...swapFlag, ...GuestSetCommand.flags}
}
