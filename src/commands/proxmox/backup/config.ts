import {backupArg, BackupCommand, backupNodeFlag} from '../../../cli/backup/backup-command.js'
import {maskSavedConfig, parseSavedConfig} from '../../../domain/backup/saved-config.js'
import {defined} from '../../../domain/defined.js'
import {BackupChangeService} from '../../../services/backup/change.js'

export default class BackupShowConfig extends BackupCommand {
  static override summary = 'Show the guest configuration saved in a backup.'
  static override args = {backup: backupArg}
  static override flags = backupNodeFlag
  static override examples = [
    '<%= config.bin %> <%= command.id %> web@latest',
    '<%= config.bin %> <%= command.id %> 101@2026-01-31 --jq .config.net0',
  ]

  protected override readonly onlyReads = true

  async run() {
    const {args, flags} = await this.parse(BackupShowConfig)
    const backup = await this.backup(args.backup, flags.node)
    const changes = await this.use(BackupChangeService)
    const text = await this.unwrap(changes.config(backup))
    const {description, values} = parseSavedConfig(text)
    const {type, vmid, volume} = backup
    return this.present(
      {
        volume,
        ...defined({vmid, type}),
        config: values,
        ...(description !== undefined && {description}),
      },
      {text: maskSavedConfig(text), verbatim: true},
    )
  }
}
