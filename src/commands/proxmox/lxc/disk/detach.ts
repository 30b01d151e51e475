import {GuestDiskDetachCommand} from '../../../../cli/device/disk-remove-commands.js'

export default class LxcDiskDetach extends GuestDiskDetachCommand {
  static override summary = 'Detach a mount point from a container but keep its data.'
  static override description =
    "A detached volume stays in the container's configuration as an unused disk (unusedN). You can attach, reassign or remove a detached volume later."
  static override examples = ['<%= config.bin %> <%= command.id %> dns mp0']
}
