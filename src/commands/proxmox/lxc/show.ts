import {GuestShowCommand} from '../../../cli/overview/show-command.js'

export default class LxcShow extends GuestShowCommand {
  static override summary = "Show a container's status, addresses, usage, hardware, snapshots and last backup."
  static override description =
    'Pending changes are listed under "After restart". Details that cannot be read within 2 seconds are left out. For the raw options, use "lxc config show", or .config in the JSON.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> dns',
    "<%= config.bin %> <%= command.id %> dns --jq '.config.net0'",
  ]
}
