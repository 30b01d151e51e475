import {GuestDiskDetachCommand} from '../../../../cli/device/disk-remove-commands.js'

export default class VmDiskDetach extends GuestDiskDetachCommand {
  static override summary = 'Detach (unlink) a disk from a VM but keep its data.'
  static override description =
    "A detached volume stays in the VM's configuration as an unused disk (unusedN). You can attach, reassign or remove a detached volume later."
  static override examples = ['<%= config.bin %> <%= command.id %> web scsi1']
}
