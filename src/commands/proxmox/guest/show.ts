import {GuestShowCommand} from '../../../cli/overview/show-command.js'

export default class GuestShow extends GuestShowCommand {
  static override summary = "Show a guest's status, addresses, usage, hardware, snapshots and last backup."
  static override examples = [
    '<%= config.bin %> <%= command.id %> web',
    '<%= config.bin %> <%= command.id %> dns --jq .address',
  ]
}
