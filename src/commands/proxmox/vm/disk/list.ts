import {GuestDiskListCommand} from '../../../../cli/device/disk-list-command.js'

export default class VmDiskList extends GuestDiskListCommand {
  static override summary = "List a VM's disks and CD-ROM drives."
  static override description =
    "The list of a guest's disks includes unused (detached) disks. The PENDING column shows changes that take effect at the next restart."
  static override examples = [
    '<%= config.bin %> <%= command.id %> web',
    "<%= config.bin %> <%= command.id %> web --jq '.[] | select(.unused) | .volume'",
  ]
}
