import {GuestShowCommand} from '../../../cli/guest/show-command.js'

export default class VmShow extends GuestShowCommand {
  static override summary = "Show a VM's status and configuration."
  static override examples = [
    '<%= config.bin %> <%= command.id %> web',
    "<%= config.bin %> <%= command.id %> web --jq '.config.net0'",
  ]
}
