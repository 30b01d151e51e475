import {GuestRenameCommand} from '../../../cli/guest/rename-command.js'

export default class LxcRename extends GuestRenameCommand {
  static override summary = 'Rename a container.'
  static override description =
    "A container's name is also its hostname. A running container uses the new hostname after its next restart."
  static override examples = ['<%= config.bin %> <%= command.id %> dns dns-old']
}
