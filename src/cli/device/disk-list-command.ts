import type {GuestDisk} from '../../domain/device/disks.js'
import {guestNoun} from '../../domain/guest.js'
import {DiskService} from '../../services/device/disks.js'
import {ListCommand} from '../list-command.js'
import type {Column} from '../output/columns.js'
import {asBytes} from '../output/human.js'
import {guestArg} from './change-command.js'
import {optionsText} from './change-text.js'

const columns: readonly Column<GuestDisk>[] = [
  {key: 'key'},
  {key: 'kind'},
  {key: 'volume'},
  {key: 'storage', default: false},
  {key: 'sizeBytes', header: 'SIZE', format: asBytes, align: 'right'},
  {key: 'format'},
  {key: 'mountPath', header: 'MOUNTED AT'},
  {key: 'options', format: (_value, {options}) => optionsText(options)},
  {key: 'pending'},
  {key: 'unused', default: false},
]

/** `disk list`: sends one request, and one for each storage with unused disks. */
export abstract class GuestDiskListCommand extends ListCommand<GuestDisk, unknown, {readonly name: string}> {
  static override args = {name: guestArg}

  /** Only disks of containers have a mount path. */
  protected get columns(): readonly Column<GuestDisk>[] {
    return this.guestType === 'lxc' ? columns : columns.filter(({key}) => key !== 'mountPath')
  }

  protected get noun(): string {
    return `disks of that ${guestNoun(this.guestType)}`
  }

  protected fetch(_flags: unknown, {name}: {readonly name: string}) {
    return this.use(DiskService).then((disks) => disks.list(this.guestType, name))
  }
}
