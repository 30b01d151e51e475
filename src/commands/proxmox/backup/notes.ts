import {Args, Flags} from '@oclif/core'
import {backupArg, BackupCommand, backupNodeFlag} from '../../../cli/backup/backup-command.js'
import {readStdin} from '../../../cli/process/read-file.js'
import {withCreatedAt, type WithCreatedAt} from '../../../domain/time/output.js'
import {BackupChangeService, type BackupDetails, type ChangedBackup} from '../../../services/backup/change.js'

export default class BackupNotes extends BackupCommand<WithCreatedAt<BackupDetails | ChangedBackup>> {
  static override summary = "Show or edit a backup's notes."
  static override args = {
    backup: backupArg,
    text: Args.string({
      description:
        'New notes for the backup, or - to read them from stdin. Omit the text to print the current notes of the backup.',
      required: false,
    }),
  }

  static override flags = {...backupNodeFlag, clear: Flags.boolean({description: 'Remove the notes from the backup.'})}
  static override examples = [
    '<%= config.bin %> <%= command.id %> web@latest',
    '<%= config.bin %> <%= command.id %> web@latest "before the upgrade"',
    {
      description: 'Set multi-line notes from stdin',
      command: 'printf "web\\nbefore 2.0\\n" | <%= config.bin %> <%= command.id %> web@latest -',
    },
  ]

  async run(): Promise<WithCreatedAt<BackupDetails | ChangedBackup>> {
    const {args, flags} = await this.parse(BackupNotes)
    if (flags.clear && args.text !== undefined) this.fail('usage', '--clear cannot be used with new notes')

    const backup = await this.backup(args.backup, flags.node)
    const changes = await this.use(BackupChangeService)
    if (args.text === undefined && !flags.clear) {
      const shown = await this.unwrap(changes.show(backup))
      return this.present(withCreatedAt(shown), {text: shown.notes ?? '', nameKey: 'volume', verbatim: true})
    }

    const typed = flags.clear ? '' : (args.text ?? '')
    const text = typed === '-' ? await this.unwrap(readStdin(this.runtime)) : typed
    const changed = await this.unwrap(changes.setNotes(backup, text))
    return this.present(withCreatedAt(changed), {
      text: `notes of ${changed.volume}: ${changed.changed ? 'changed' : 'no changes'}`,
      nameKey: 'volume',
    })
  }
}
