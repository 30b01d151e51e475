import {Args, Flags} from '@oclif/core'
import {BaseCommand} from '../../../cli/base-command.js'
import {listFlags, parallelFlags, textFlag} from '../../../cli/flags.js'
import {globalFlags} from '../../../cli/global-flags.js'
import {leftOut, volumeColumns} from '../../../cli/storage/table.js'
import {listingWarning} from '../../../domain/cluster/stalled.js'
import {defined} from '../../../domain/defined.js'
import {EXIT_CODES} from '../../../domain/failure.js'
import {vmidIn} from '../../../domain/guest.js'
import {CONTENT_TYPES} from '../../../domain/storage/types.js'
import {GuestService} from '../../../services/lookup/guests.js'
import {StorageService, type VolumeRow} from '../../../services/storage/storages.js'

export default class StorageContent extends BaseCommand<VolumeRow[]> {
  static override summary = 'List the contents of a storage.'
  static override description = `The content of a storage includes guest disks, ISO images, templates and backups. For a local storage, the command lists the content on every node.

Disk sizes are the virtual sizes that guests see. To see the space that each volume uses, add --columns volume,sizeBytes,usedBytes. Not all storage types report used space.

Offline nodes are skipped with a warning. The exit code is 9 if an online node does not respond.`
  static override examples = [
    '<%= config.bin %> <%= command.id %> local --type iso',
    '<%= config.bin %> <%= command.id %> nas --type backup --guest 101 --sort createdAt:desc',
    '<%= config.bin %> <%= command.id %> local-lvm --node pve2 -o csv --columns volume,vmid,guest,sizeBytes',
  ]

  static override baseFlags = {...globalFlags, ...listFlags}
  static override args = {storage: Args.string({description: 'Name of the storage.', required: true})}
  static override flags = {
    node: textFlag('Filter by node.', 'NODE'),
    type: Flags.option({options: CONTENT_TYPES})({
      description:
        'Filter by content type. The content type of VM disks is "images", and that of container disks is "rootdir".',
    }),
    guest: textFlag('Filter by guest.', 'NAME|VMID'),
    parallel: parallelFlags.parallel,
  }

  override async run(): Promise<VolumeRow[]> {
    const {args, flags} = await this.parse(StorageContent)
    const vmid = flags.guest === undefined ? undefined : await this.vmidOf(flags.guest)
    const storages = await this.use(StorageService)
    const {failed, offline, volumes} = await this.unwrap(
      storages.content(args.storage, defined({node: flags.node, content: flags.type, vmid}), {
        parallel: flags.parallel,
        signal: this.signal,
      }),
    )
    for (const place of offline) await this.warning(leftOut(place))

    for (const cause of failed) await this.warning(listingWarning(cause))
    if (failed.length > 0) this.endWith(EXIT_CODES.partial)
    return this.present(volumes, {columns: volumeColumns, nameKey: 'volume', empty: 'nothing found'})
  }

  /** Returns the VMID of a guest. Also accepts the VMID of a deleted guest, which may have left volumes behind. */
  private async vmidOf(nameOrId: string): Promise<number> {
    const guests = await this.use(GuestService)
    const found = await guests.find(undefined, nameOrId)
    const gone = vmidIn(nameOrId)
    return found.isErr() && found.error.kind === 'not-found' && gone !== undefined ? gone : this.unwrap(found).vmid
  }
}
