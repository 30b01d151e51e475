import {Args, Flags} from '@oclif/core'
import {backupColumns} from '../../../cli/backup/backup-command.js'
import {backupPlaceFlags, backupPlaces} from '../../../cli/backup/place-flags.js'
import {BaseCommand} from '../../../cli/base-command.js'
import {ageFlag, allContextsFlag, listFlags, selectorFlag} from '../../../cli/flags.js'
import type {Backup} from '../../../domain/backup/backup.js'
import {EXIT_CODES} from '../../../domain/failure.js'
import {checkSingleSelection} from '../../../domain/guest/choose.js'
import {withCreatedAt, type WithCreatedAt} from '../../../domain/time/output.js'
import {BackupInventoryService, skippedBackupsText} from '../../../services/backup/find.js'
import {GuestService} from '../../../services/lookup/guests.js'

export default class BackupList extends BaseCommand<WithCreatedAt<Backup>[]> {
  static override summary = 'List backups.'
  static override description =
    'By default, the command lists the backups of all guests on all storages. To list the backups of a deleted guest, pass its VMID. Storages that cannot be read are skipped with a warning. If no backup is found on the others, the exit code is 9.'
  static override hiddenAliases = ['proxmox:backup:ls']
  static override strict = false
  static override args = {guest: Args.string({description: 'Names or VMIDs of the guests.', required: false})}
  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> web --storage nas',
    '<%= config.bin %> <%= command.id %> --older-than 90d --columns volume,createdAt,sizeBytes',
    {description: 'Print only the volume IDs', command: '<%= config.bin %> <%= command.id %> 101 -o name'},
  ]

  static override flags = {
    ...listFlags,
    ...selectorFlag,
    ...backupPlaceFlags,
    'older-than': ageFlag({description: 'Show only backups older than this duration, e.g. 30d.'}),
    'newer-than': ageFlag({description: 'Show only backups newer than this duration, e.g. 24h.'}),
    type: Flags.string({description: 'Filter by guest type.', options: ['qemu', 'lxc']}),
    protected: Flags.boolean({
      allowNo: true,
      description: 'Show only protected backups, or only unprotected ones.',
    }),
    ...allContextsFlag,
  }

  protected override readonly queryKind = 'list'

  async run(): Promise<WithCreatedAt<Backup>[]> {
    const {argv, flags} = await this.parse(BackupList)
    const names = argv as string[]
    this.unwrap(checkSingleSelection({names, selectors: flags.selector ?? [], all: false}))
    const inventory = await this.use(BackupInventoryService)
    const guests = await this.use(GuestService)
    const selected = flags.selector === undefined ? [] : await this.unwrap(guests.list(undefined, flags.selector))
    const named = names.length === 0 ? [] : await this.unwrap(inventory.owners(names, backupPlaces(flags)))
    const owners = names.length === 0 && flags.selector === undefined ? undefined : [...named, ...selected]
    const {backups, unseen} = await this.unwrap(inventory.listWithHidden(backupPlaces(flags), owners, this.signal))
    for (const {isSkipped, node, reason, storage} of unseen) {
      await this.warning(
        isSkipped
          ? skippedBackupsText({node, storage})
          : `backups on storage ${storage} of ${node} are missing: ${reason}`,
      )
    }

    await this.warnIfLackingPrivileges(backups)
    const now = (await this.connection()).serverTime()
    const ageOf = (backup: Backup): number => now - Date.parse(backup.time)
    const chosen = backups.filter(
      (backup) =>
        (flags['older-than'] === undefined || ageOf(backup) > flags['older-than']) &&
        (flags['newer-than'] === undefined || ageOf(backup) < flags['newer-than']) &&
        (flags.type === undefined || backup.type === flags.type) &&
        (flags.protected === undefined || backup.protected === flags.protected),
    )
    if (chosen.some(({detailsHidden}) => detailsHidden)) {
      await this.warning(
        'sizes, notes and other details are hidden: they need VM.Backup on the guest and Datastore.AllocateSpace on the storage',
      )
    }

    // A disabled storage is usually out of use, so it is only worth a word if it may hold the only backups.
    const disabled = backups.length === 0 && flags.storage === undefined ? await inventory.disabledStorages() : []
    for (const storage of disabled) {
      await this.warning(`storage ${storage} is disabled, so its backups cannot be listed`)
    }

    const isInconclusive = chosen.length === 0 && unseen.length + disabled.length > 0
    if (isInconclusive) this.endWith(EXIT_CODES.partial)

    const rows = (await inventory.withoutInheritedNames(chosen)).map((backup) => withCreatedAt(backup))
    return this.present(rows, {
      columns: backupColumns,
      empty: isInconclusive ? 'cannot tell whether there are backups' : 'no backups found',
      nameKey: 'volume',
    })
  }
}
