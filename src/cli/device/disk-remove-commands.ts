import {Args} from '@oclif/core'
import {guestLabel} from '../../domain/guest.js'
import type {DevicePreview} from '../../services/device/change.js'
import {DiskReleaseService} from '../../services/device/remove-disk.js'
import {ifExistsFlag, confirmFlags, textFlag} from '../flags.js'
import {DeviceChangeCommand, deviceFlags, diskArg, guestArg} from './change-command.js'
import {changedDiskText} from './change-text.js'

interface DiskArgs {
  readonly name: string
  readonly disk: string
}

/** Detaches a disk and keeps its volume. */
export abstract class GuestDiskDetachCommand extends DeviceChangeCommand<DiskArgs> {
  static override args = {name: guestArg, disk: diskArg}
  static override flags = deviceFlags

  protected plan({disk, name}: DiskArgs) {
    return this.use(DiskReleaseService).then((disks) => disks.detach(this.guestType, name, disk))
  }
}

/** Removes a disk and its data. */
export abstract class GuestDiskRemoveCommand extends DeviceChangeCommand<DiskArgs> {
  static override args = {name: guestArg, disk: diskArg}
  static override flags = {...deviceFlags, ...ifExistsFlag, ...confirmFlags}

  protected plan({disk, name}: DiskArgs) {
    return this.use(DiskReleaseService).then((disks) => disks.remove(this.guestType, name, disk))
  }

  protected override question({disk, key, ...guest}: DevicePreview): string {
    return `Remove ${key}${disk === undefined ? '' : ` (${changedDiskText(disk)})`} of ${guestLabel(guest)} and all its data?`
  }
}

/** Reassigns a disk to another guest. */
export abstract class GuestDiskReassignCommand extends DeviceChangeCommand<
  DiskArgs & {readonly other: string},
  {readonly slot?: string}
> {
  static override args = {
    name: guestArg,
    disk: diskArg,
    other: Args.string({description: 'Name or VMID of the other guest.', required: true}),
  }
  static override flags = {
    ...deviceFlags,
    slot: textFlag('Slot for the disk in the target guest. Default: the next free slot of the same type.', 'KEY'),
  }

  protected plan({disk, name, other}: DiskArgs & {readonly other: string}, {slot}: {readonly slot?: string}) {
    return this.use(DiskReleaseService).then((disks) => disks.reassign(this.guestType, name, disk, other, slot))
  }
}
