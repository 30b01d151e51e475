import {GuestDiskListCommand} from '../../../../cli/device/disk-list-command.js'

export default class LxcDiskList extends GuestDiskListCommand {
  static override summary = "List a container's root disk and mount points."
  static override description =
    "The list of a guest's disks includes unused (detached) disks. The PENDING column shows changes that take effect at the next restart."
  static override examples = [
    '<%= config.bin %> <%= command.id %> dns',
    '<%= config.bin %> <%= command.id %> dns --columns key,sizeBytes,mountPath',
  ]
}
