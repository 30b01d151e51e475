import {Args} from '@oclif/core'
import {BaseCommand} from '../../../cli/base-command.js'
import {guestNames, jobColumns} from '../../../cli/job/table.js'
import {BackupJobService, type JobDetails} from '../../../services/job/jobs.js'

export default class JobShow extends BaseCommand<JobDetails> {
  static override summary = "Show a backup job's settings, guests and excluded disks."
  static override args = {job: Args.string({description: 'ID of the backup job.', required: true})}
  static override examples = ['<%= config.bin %> <%= command.id %> nightly']

  protected override readonly queryKind = 'details'

  async run(): Promise<JobDetails> {
    const {args} = await this.parse(JobShow)
    const jobs = await this.use(BackupJobService)
    const job = await this.unwrap(jobs.show(args.job))
    return this.present<JobDetails, JobDetails>(job, {
      columns: [
        ...jobColumns.map((column) => ({...column, default: true})),
        {key: 'saves', format: () => guestNames(job.saves)},
        {
          key: 'excludedDisks',
          header: 'WITHOUT DISKS',
          format: () =>
            job.saves
              .flatMap(({excludedDisks, name, vmid}) => excludedDisks.map(({key}) => `${key} of ${name ?? vmid}`))
              .join(', '),
        },
      ],
    })
  }
}
