import {GuestConfigShowCommand} from '../../../../cli/guest-config/show-command.js'

export default class LxcConfigShow extends GuestConfigShowCommand {
  static override summary = "Show a container's configuration."
  static override examples = [
    '<%= config.bin %> <%= command.id %> dns',
    '<%= config.bin %> <%= command.id %> dns --pending',
    '<%= config.bin %> <%= command.id %> dns --at before-upgrade',
  ]
}
