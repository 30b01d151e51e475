import {Args, Flags} from '@oclif/core'
import {BaseCommand} from '../../../cli/base-command.js'
import {runChange} from '../../../cli/change.js'
import {confirmFlags, dryRunFlag, textFlag} from '../../../cli/flags.js'
import {jobFlags, jobGuestFlags, jobRequest, scheduleFlag, unsetFlag} from '../../../cli/job/flags.js'
import {jobText} from '../../../cli/job/table.js'
import {defined} from '../../../domain/defined.js'
import {BackupJobService} from '../../../services/job/jobs.js'

export default class JobSet extends BaseCommand {
  static override summary = 'Update a backup job.'
  static override description = `Use --add and --remove to edit the job's guest list. To replace it, name the guests after the job ID.

A job selects its guests in one of three ways: a list, --all or --pool. Setting any of them replaces the previous selection.

A flag such as --keep-daily changes only its own rule, in the retention policy that the job has or inherits. It replaces keep-all. 0 removes a rule, and a job without rules keeps all backups. --keep replaces the whole policy.

The command asks for confirmation if a change makes the jobs delete backups that would otherwise be kept. It warns about the guests that lose their only job.

The exit code is 6 if someone else changes the job at the same time.`

  static override strict = false
  static override args = {
    job: Args.string({
      description: 'ID of the backup job, optionally followed by a new list of guests.',
      required: true,
    }),
  }

  static override examples = [
    '<%= config.bin %> <%= command.id %> nightly --schedule "03:30" --keep-daily 14',
    '<%= config.bin %> <%= command.id %> nightly --add wiki --remove scratch',
    '<%= config.bin %> <%= command.id %> nightly --all --exclude scratch --dry-run',
    '<%= config.bin %> <%= command.id %> nightly --disable --unset comment,mailto',
  ]

  static override flags = {
    schedule: Flags.string(scheduleFlag),
    storage: textFlag('Storage to write the backups to.', 'STORAGE'),
    ...jobGuestFlags,
    ...jobFlags,
    enable: Flags.boolean({description: 'Enable the backup job.', exclusive: ['disable']}),
    disable: Flags.boolean({description: 'Disable the backup job.'}),
    unset: unsetFlag,
    ...dryRunFlag,
    ...confirmFlags,
  }

  async run() {
    const {argv, flags} = await this.parse(JobSet)
    const {keep, ...request} = this.unwrap(jobRequest(flags))
    const [id = '', ...guests] = argv as string[]
    const {add, remove} = flags
    if (guests.length > 0 && (add ?? remove) !== undefined) {
      this.fail('usage', 'cannot combine a new list of guests with --add or --remove', {
        hint: 'Name guests after the id, or use --add and --remove',
      })
    }

    const enabled = flags.enable || flags.disable ? flags.enable : undefined
    const jobs = await this.use(BackupJobService)
    const plan = await this.unwrap(
      jobs.planSet(id, {
        ...request,
        ...defined(flags.keep === undefined ? {keepRules: keep} : {keep}),
        ...defined({add, remove, unset: flags.unset, enabled}),
        ...(guests.length > 0 && {guests}),
      }),
    )
    return runChange(this, plan, flags, jobText(plan))
  }
}
