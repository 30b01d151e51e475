import {BackupRunCommand} from '../../../cli/backup/run-command.js'

export default class BackupRun extends BackupRunCommand {
  static override summary = 'Back up VMs and containers now.'
  static override description = `Each guest is backed up in a separate task. Different nodes run backups in parallel, but each node runs one backup at a time. When a backup task finishes, the command checks that the new backup is on the storage.

If a guest is already being backed up to the same storage, the command waits for that backup instead of starting another. When the command waits for a backup that was already running, the JSON output contains "adopted": true.

The exit code is 12 if the command cannot tell whether a backup started.`
  static override examples = [
    '<%= config.bin %> <%= command.id %> web db --storage nas',
    '<%= config.bin %> <%= command.id %> -l tag=production --storage pbs --notes "{{guestname}} before the upgrade" --protected',
    '<%= config.bin %> <%= command.id %> --all --storage nas --parallel 2',
    {
      description: 'Preview which guests would be backed up',
      command: '<%= config.bin %> <%= command.id %> --pool lab --dry-run',
    },
  ]
}
