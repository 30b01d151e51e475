import {warnIfInDoubt} from '../../../cli/backup-test/doubt.js'
import {backupArg, BackupCommand, backupFields, backupNodeFlag} from '../../../cli/backup/backup-command.js'
import {withCreatedAt, type WithCreatedAt} from '../../../domain/time/output.js'
import {BackupChangeService, type BackupDetails} from '../../../services/backup/change.js'

export default class BackupShow extends BackupCommand<WithCreatedAt<BackupDetails>> {
  static override summary = 'Show the details of a backup.'
  static override args = {backup: backupArg}
  static override flags = backupNodeFlag
  static override examples = [
    '<%= config.bin %> <%= command.id %> web@latest',
    '<%= config.bin %> <%= command.id %> nas:backup/vzdump-qemu-101-2026_01_02-03_04_05.vma.zst',
  ]

  protected override readonly queryKind = 'details'

  protected override readonly onlyReads = true

  async run(): Promise<WithCreatedAt<BackupDetails>> {
    const {args, flags} = await this.parse(BackupShow)
    const backup = await this.backup(args.backup, flags.node)
    await warnIfInDoubt(this, backup)
    const changes = await this.use(BackupChangeService)
    const details = await this.unwrap(changes.show(backup))
    return this.present(withCreatedAt(details), {columns: backupFields, nameKey: 'volume'})
  }
}
