import {Args, Flags} from '@oclif/core'
import {BaseCommand} from '../../../cli/base-command.js'
import {listFlags, parallelFlags} from '../../../cli/flags.js'
import {globalFlags} from '../../../cli/global-flags.js'
import {guestUsageColumns, leftOut, usageColumns} from '../../../cli/storage/table.js'
import {listingWarning} from '../../../domain/cluster/stalled.js'
import {EXIT_CODES} from '../../../domain/failure.js'
import {StorageUsageService, type GuestUsage, type StorageUsage} from '../../../services/storage/usage.js'

export default class StorageUsageCommand extends BaseCommand<GuestUsage[] | StorageUsage[]> {
  static override summary = 'Show storage usage by content type or by guest.'
  static override description = `The command adds up the contents of the storages on all nodes. Disk sizes are the virtual sizes that guests see, so the total can exceed the capacity of thin-provisioned storage.

The space actually in use (usedBytes) is available only for file-based storage. LVM, ZFS and Proxmox Backup Server storages do not report the space that each volume uses.

Offline nodes are skipped with a warning. The exit code is 9 if a storage cannot be read.`
  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --by-guest --sort disks.sizeBytes:desc',
    '<%= config.bin %> <%= command.id %> nas --json',
  ]

  static override strict = false
  static override baseFlags = {...globalFlags, ...listFlags}
  static override args = {storage: Args.string({description: 'Names of the storages. Default: all storages.'})}
  static override flags = {
    'by-guest': Flags.boolean({description: "Show the space that each guest's disks and backups use."}),
    parallel: parallelFlags.parallel,
  }

  override async run(): Promise<GuestUsage[] | StorageUsage[]> {
    const {argv, flags} = await this.parse(StorageUsageCommand)
    const usage = await this.use(StorageUsageService)
    const {failed, guests, offline, storages} = await this.unwrap(
      usage.usage(argv as string[], {parallel: flags.parallel, signal: this.signal}),
    )
    for (const place of offline) await this.warning(leftOut(place))

    for (const cause of failed) await this.warning(listingWarning(cause))
    if (failed.length > 0) this.endWith(EXIT_CODES.partial)

    await this.warnIfLackingPrivileges(storages)
    return flags['by-guest']
      ? this.present([...guests], {columns: guestUsageColumns, empty: 'no disks or backups found'})
      : this.present([...storages], {columns: usageColumns, empty: 'no storages found'})
  }
}
