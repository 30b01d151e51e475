import {Args, Flags} from '@oclif/core'
import {defined} from '../../domain/defined.js'
import {DiskService} from '../../services/device/disks.js'
import type {FlagValues} from '../list-command.js'
import {overcommitFlag, overcommitWarningFlag} from '../placement-flags.js'
import {DeviceChangeCommand, deviceFlags, diskArg, guestArg} from './change-command.js'

export const moveFlags = {
  ...deviceFlags,
  ...overcommitFlag,
  'delete-source': Flags.boolean({
    description: 'After moving the disk, delete the original volume instead of keeping it as an unused disk.',
  }),
}

export const vmMoveFlags = {
  ...moveFlags,
  'disk-format': Flags.option({
    aliases: ['format'],
    description: 'Disk format on file-based storage. Default: qcow2.',
    options: ['raw', 'qcow2', 'vmdk'] as const,
  })(),
}

type DiskArgs<Other extends string> = Readonly<Record<Other | 'disk' | 'name', string>>
type MoveFlags = FlagValues<typeof moveFlags> & Partial<FlagValues<typeof vmMoveFlags>>

/** Moves a disk to another storage. */
export abstract class GuestDiskMoveCommand extends DeviceChangeCommand<DiskArgs<'storage'>, MoveFlags> {
  static override args = {
    name: guestArg,
    disk: diskArg,
    storage: Args.string({description: 'Storage to move the disk to.', required: true}),
  }

  protected async plan(
    {disk, name, storage}: DiskArgs<'storage'>,
    {'delete-source': deleteSource, 'disk-format': format, overcommit}: MoveFlags,
  ) {
    const move = {storage, deleteSource, overcommit, ...defined({format})}
    return (await this.use(DiskService)).move(this.guestType, name, disk, move)
  }
}

const resizeFlags = {...deviceFlags, ...overcommitWarningFlag}

/** Grows a disk; it cannot shrink. */
export abstract class GuestDiskResizeCommand extends DeviceChangeCommand<
  DiskArgs<'size'>,
  FlagValues<typeof resizeFlags>
> {
  static override args = {
    name: guestArg,
    disk: diskArg,
    size: Args.string({description: 'New disk size, e.g. 40GiB, or the amount to add, e.g. +10GiB.', required: true}),
  }
  static override flags = resizeFlags

  protected async plan({disk, name, size}: DiskArgs<'size'>, {overcommit}: FlagValues<typeof resizeFlags>) {
    return (await this.use(DiskService)).resize(this.guestType, name, disk, size, overcommit)
  }
}
