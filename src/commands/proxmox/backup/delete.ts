import {Args} from '@oclif/core'
import {backupNodeFlag} from '../../../cli/backup/backup-command.js'
import {BaseCommand} from '../../../cli/base-command.js'
import {runChanges} from '../../../cli/change.js'
import {
  ifExistsFlag,
  confirmFlags,
  dryRunFlag,
  parallelFlags,
  alwaysWaitFlags,
  warningsFlag,
} from '../../../cli/flags.js'
import {asTime} from '../../../cli/output/human.js'
import {ownerLabel, requireExplicitBackup, type Backup} from '../../../domain/backup/backup.js'
import {defined} from '../../../domain/defined.js'
import type {Prose} from '../../../domain/text/advice.js'
import {BackupChangeService} from '../../../services/backup/change.js'
import {BackupInventoryService} from '../../../services/backup/find.js'

export default class BackupDelete extends BaseCommand {
  static override summary = 'Delete backups.'
  static override description = `If any of the named backups is protected, the command deletes nothing. You can delete the safety copies made by "backup restore --in-place" without removing their protection.

To delete backups according to a retention policy, use "backup prune".`
  static override hiddenAliases = ['proxmox:backup:rm']
  static override strict = false
  static override args = {
    backup: Args.string({
      description:
        'Volume ID of the backup, or GUEST@latest, GUEST@oldest, GUEST@2026-01-31 or "GUEST@2026-01-31 03:30:05" (local time).',
      required: true,
    }),
  }
  static override examples = [
    '<%= config.bin %> <%= command.id %> web@oldest',
    '<%= config.bin %> <%= command.id %> nas:backup/vzdump-qemu-101-2026_01_02-03_04_05.vma.zst 200@2026-01-31 --yes',
  ]

  static override flags = {
    ...backupNodeFlag,
    ...ifExistsFlag,
    ...confirmFlags,
    ...dryRunFlag,
    ...alwaysWaitFlags,
    ...parallelFlags,
    ...warningsFlag,
  }

  protected override readonly filteredList = 'backups'

  async run() {
    const {argv, flags} = await this.parse(BackupDelete)
    for (const name of argv as string[]) this.unwrap(requireExplicitBackup(name))

    const inventory = await this.use(BackupInventoryService)
    const changes = await this.use(BackupChangeService)
    const found = new Map<string, Backup>()
    const onUnseen = (warning: Prose) => this.warning(warning)
    const find = (name: string) => inventory.find(name, defined({node: flags.node, onUnseen}))
    for (const name of await this.withoutAbsent(argv as string[], find)) {
      const backup = await this.unwrap(find(name))
      found.set(`${backup.node} ${backup.volume}`, backup)
    }

    return runChanges(
      this,
      {
        targets: [...found.values()],
        several: argv.length > 1,
        nameOf: ({volume}) => volume,
        plan: async (backup) => changes.planDeletion(backup),
        review: async (planned) => planned.forEach(({plan}) => this.unwrap(plan)),
      },
      flags,
      {
        planned: (backup) => `would delete ${backup.volume}, ${ownerLabel(backup)}, ${asTime(backup.createdAt)}`,
        done: ({volume}) => `deleted ${volume}`,
        progress: 'delete backups',
        question: found.size === 1 ? 'Delete this backup?' : `Delete these ${found.size} backups?`,
        nameKey: 'volume',
      },
    )
  }
}
