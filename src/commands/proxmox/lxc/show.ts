import {GuestShowCommand} from '../../../cli/guest/show-command.js'

export default class LxcShow extends GuestShowCommand {
  static override summary = "Show a container's status and configuration."
  static override hiddenAliases = ['proxmox:ct:show']
  static override examples = [
    '<%= config.bin %> <%= command.id %> dns',
    "<%= config.bin %> <%= command.id %> dns --jq '.config.net0'",
  ]
}
