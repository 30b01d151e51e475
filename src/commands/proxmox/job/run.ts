import {Args} from '@oclif/core'
import {ok} from 'neverthrow'
import {backupTimeoutFlag} from '../../../cli/backup/run-flags.js'
import {backUpGuests, type BackupRunOutput} from '../../../cli/backup/run.js'
import {BaseCommand} from '../../../cli/base-command.js'
import {confirm} from '../../../cli/change.js'
import {confirmFlags, dryRunFlag, parallelFlags, waitFlags, warningsFlag} from '../../../cli/flags.js'
import {BackupJobService} from '../../../services/job/jobs.js'

export default class JobRun extends BaseCommand<BackupRunOutput> {
  static override summary = 'Run a backup job now.'
  static override description = `The command backs up the job's guests with the job's mode, retention, notes and notification settings. Each guest is backed up in a separate task.

You can run a backup job manually even if it is disabled. The command then asks for confirmation if the job would delete backups. Running a backup job manually does not affect its schedule.`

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
    ...confirmFlags,
    ...parallelFlags,
    ...warningsFlag,
  }

  async run(): Promise<BackupRunOutput> {
    const {args, flags} = await this.parse(JobRun)
    const jobs = await this.use(BackupJobService)
    const {guests, losses, missing, request} = await this.unwrap(jobs.planRun(args.job))
    if (missing.length > 0) await this.warning(`job ${args.job} includes deleted guests: ${missing.join(', ')}`)

    for (const loss of losses) await this.warning(loss)

    if (losses.length > 0 && !flags['dry-run']) await confirm(this, 'Run the disabled job anyway?', flags)
    return backUpGuests(this, flags, {guests, several: true, requestFor: async () => ok(request)})
  }
}
