import {GuestShowCommand} from '../../../cli/overview/show-command.js'

export default class VmShow extends GuestShowCommand {
  static override summary = "Show a VM's status, addresses, usage, hardware, snapshots and last backup."
  static override description =
    'Pending changes are listed under "After restart". Details that cannot be read within 2 seconds are left out. For the raw options, use "vm config show", or .config in the JSON.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> web',
    "<%= config.bin %> <%= command.id %> web --jq '.config.net0'",
  ]
}
