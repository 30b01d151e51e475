import {Args, Flags} from '@oclif/core'
import {defined} from '../../domain/defined.js'
import type {RequestedDisk} from '../../domain/device/requested-disk.js'
import {DiskPlaceService} from '../../services/device/add-disk.js'
import {textFlag} from '../flags.js'
import type {FlagValues} from '../list-command.js'
import {createNodeShell} from '../node/node-shell.js'
import {overcommitFlag} from '../placement-flags.js'
import {DeviceChangeCommand, deviceFlags, guestArg} from './change-command.js'

export const vmPlaceFlags = {
  ...deviceFlags,
  'if-not-exists': Flags.boolean({description: 'Succeed without a change if --slot already has a disk.'}),
  bus: Flags.option({
    description: "Bus to attach the disk to. Default: the bus of the VM's other disks.",
    exclusive: ['slot'],
    options: ['scsi', 'virtio', 'sata', 'ide'] as const,
  })(),
  slot: textFlag('Slot to attach the disk to, e.g. scsi3. Default: the next free slot.', 'KEY'),
}

export const containerPlaceFlags = {
  ...deviceFlags,
  'if-not-exists': Flags.boolean({description: 'Succeed without a change if the mount path already has a volume.'}),
  mount: textFlag('Path inside the container to mount the volume at.', 'PATH'),
  slot: textFlag('Slot for the mount point, e.g. mp3. Default: the next free slot.', 'mpN'),
}

const storageFlag = {
  storage: textFlag("Storage for the new disk. Default: the storage of the guest's first disk.", 'STORAGE'),
}

export const diskImportFlags = {
  ...vmPlaceFlags,
  ...storageFlag,
  ...overcommitFlag,
  'working-storage': textFlag(
    'File-based storage to extract the image on, if the target storage is not file-based. Requires Proxmox VE 8.4 or later.',
    'STORAGE',
  ),
}

type PlaceFlags = Partial<FlagValues<typeof containerPlaceFlags>> & Partial<FlagValues<typeof diskImportFlags>>

export const newDiskArgs = {
  name: guestArg,
  disk: Args.string({
    description: 'Storage, size and options of the new disk, e.g. local-lvm:32GiB,backup (the default unit is GiB).',
    required: true,
  }),
}

export const attachedDiskArgs = {
  name: guestArg,
  disk: Args.string({
    description:
      'Volume ID or unused disk to attach, followed by any options, e.g. unused0 or local-lvm:vm-101-disk-1,ssd.',
    required: true,
  }),
}

/** `disk add`, `disk attach` and `disk import`. */
export abstract class GuestDiskPlaceCommand extends DeviceChangeCommand<{name: string; disk: string}, PlaceFlags> {
  static override baseFlags = DeviceChangeCommand.baseFlags

  protected abstract readonly action: RequestedDisk['action']

  protected async plan(
    {disk, name}: {name: string; disk: string},
    {
      bus,
      'if-not-exists': keepExisting,
      mount,
      overcommit = false,
      slot = bus,
      storage,
      'working-storage': workingStorage,
    }: PlaceFlags,
  ) {
    const {action} = this
    const requested = {text: disk, action, overcommit, ...defined({keepExisting, mount, slot, storage, workingStorage})}
    return (await this.use(DiskPlaceService)).place(this.guestType, name, requested, await createNodeShell(this))
  }
}
