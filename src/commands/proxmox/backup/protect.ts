import {Flags} from '@oclif/core'
import {backupArg, BackupCommand, backupNodeFlag} from '../../../cli/backup/backup-command.js'
import {withCreatedAt, type WithCreatedAt} from '../../../domain/time/output.js'
import {BackupChangeService, type ChangedBackup} from '../../../services/backup/change.js'

export default class BackupProtect extends BackupCommand<WithCreatedAt<ChangedBackup>> {
  static override summary = 'Protect a backup from pruning and deletion.'
  static override args = {backup: backupArg}
  static override flags = {
    ...backupNodeFlag,
    off: Flags.boolean({description: 'Remove the protection from the backup.'}),
  }
  static override examples = [
    '<%= config.bin %> <%= command.id %> web@latest',
    '<%= config.bin %> <%= command.id %> nas:backup/vzdump-qemu-101-2026_01_02-03_04_05.vma.zst --off',
  ]

  async run(): Promise<WithCreatedAt<ChangedBackup>> {
    const {args, flags} = await this.parse(BackupProtect)
    const backup = await this.backup(args.backup, flags.node)
    const changes = await this.use(BackupChangeService)
    const changed = await this.unwrap(changes.protect(backup, !flags.off))
    if (changed.uploaded && !changed.protected) {
      await this.warning(
        'Proxmox VE now prunes this upload with the backups of the guest that has its VMID, and may delete one of those instead',
      )
    } else if (changed.changed && !changed.protected) {
      await this.warning('the next backup job or prune may delete this backup')
    }

    const state = `${changed.changed ? 'now' : 'already'} ${changed.protected ? 'protected' : 'unprotected'}`
    return this.present(withCreatedAt(changed), {text: `${changed.volume} is ${state}`, nameKey: 'volume'})
  }
}
