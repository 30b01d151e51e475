import {Args, Flags} from '@oclif/core'
import {splitPropertyString} from '../../domain/text/property-string.js'
import {DiskPlaceService} from '../../services/device/add-disk.js'
import {textFlag} from '../flags.js'
import type {FlagValues} from '../list-command.js'
import {createNodeShell} from '../node/node-shell.js'
import {DeviceChangeCommand, deviceFlags, diskArg, guestArg} from './change-command.js'

const onOffFlag = (description: string) => Flags.boolean({allowNo: true, description})

const sharedFlags = {
  ...deviceFlags,
  backup: onOffFlag('Include the disk in backups.'),
  replicate: onOffFlag('Include the disk in storage replication.'),
  'read-only': onOffFlag('Make the disk read-only.'),
}

export const vmDiskFlags = {
  ...sharedFlags,
  cache: textFlag('Cache mode: none, writethrough, writeback, unsafe or directsync.', 'MODE'),
  discard: onOffFlag('Pass TRIM requests on to the storage.'),
  iothread: onOffFlag('Give the disk its own I/O thread.'),
  ssd: onOffFlag('Present the disk to the VM as an SSD.'),
}

export const containerDiskFlags = {
  ...sharedFlags,
  acl: onOffFlag('Enable access control lists.'),
  mount: textFlag('Path inside the container to mount the volume at.', 'PATH'),
  quota: onOffFlag('Enable user quotas.'),
}

/** The option of Proxmox VE for each flag. */
const OPTIONS = {
  acl: 'acl',
  backup: 'backup',
  cache: 'cache',
  discard: 'discard',
  iothread: 'iothread',
  mount: 'mp',
  quota: 'quota',
  'read-only': 'ro',
  replicate: 'replicate',
  ssd: 'ssd',
}

type DiskArgs = Readonly<{name: string; disk: string; options?: string[]}>
type SetFlags = Partial<FlagValues<typeof containerDiskFlags>> & Partial<FlagValues<typeof vmDiskFlags>>

/** Changes some options of a disk. */
export abstract class GuestDiskSetCommand extends DeviceChangeCommand<DiskArgs, SetFlags> {
  static override description = 'Only the options that you pass are changed. The disk keeps its volume and its data.'
  static override args = {
    name: guestArg,
    disk: diskArg,
    options: Args.string({
      description: 'Any options that "disk add" accepts, as key=value. An empty value removes the option.',
      multiple: true,
    }),
  }

  protected async plan({disk, name, options: words = []}: DiskArgs, flags: SetFlags) {
    const given = (Object.keys(OPTIONS) as (keyof typeof OPTIONS)[]).filter((flag) => flags[flag] !== undefined)
    const options = [
      ...given.map((flag) => ({key: OPTIONS[flag], value: String(flags[flag])})),
      ...words.flatMap((word) => splitPropertyString(word)),
    ]
    if (options.length === 0) {
      this.fail('usage', `nothing to change on ${disk}`, {hint: 'Add an option, such as --backup'})
    }

    const disks = await this.use(DiskPlaceService)
    return disks.set(this.guestType, name, disk, options, await createNodeShell(this))
  }
}
