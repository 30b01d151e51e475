import {Args} from '@oclif/core'
import {backupTimeoutFlag} from '../../../cli/backup/run-flags.js'
import {BackupRunCommand, type ChosenBackups} from '../../../cli/backup/run-command.js'
import {dryRunFlag, parallelFlags, waitFlags, warningsFlag} from '../../../cli/flags.js'
import {BackupJobService} from '../../../services/job/jobs.js'

export default class JobRun extends BackupRunCommand {
  static override summary = 'Run a backup job now.'
  static override description = `The command backs up the job's guests with the job's mode, retention, notes and notification settings. Each guest is backed up in a separate task.

You can run a backup job manually even if it is disabled. Running a backup job manually does not affect its schedule.`

  static override strict = true
  static override args = {job: Args.string({description: 'ID of the backup job.', required: true})}
  static override examples = [
    '<%= config.bin %> <%= command.id %> nightly',
    '<%= config.bin %> <%= command.id %> nightly --dry-run',
    '<%= config.bin %> <%= command.id %> nightly --no-wait',
  ]

  static override flags = {
    ...waitFlags,
    ...backupTimeoutFlag,
    ...dryRunFlag,
    ...parallelFlags,
    ...warningsFlag,
  }

  protected override async choose([id = '']: readonly string[]): Promise<ChosenBackups> {
    const jobs = await this.use(BackupJobService)
    const {guests, missing, request} = await this.unwrap(jobs.planRun(id))
    if (missing.length > 0) await this.warning(`job ${id} includes deleted guests: ${missing.join(', ')}`)
    return {guests, request, several: true}
  }
}
