import {Args} from '@oclif/core'
import {BaseCommand} from '../../../cli/base-command.js'
import {jobFields} from '../../../cli/job/fields.js'
import {BackupJobService, type JobDetails} from '../../../services/job/jobs.js'
import {JobNextService} from '../../../services/job/next.js'

export default class JobShow extends BaseCommand<JobDetails> {
  static override summary = "Show a backup job's settings, guests and excluded disks."
  static override args = {job: Args.string({description: 'ID of the backup job.', required: true})}
  static override examples = ['<%= config.bin %> <%= command.id %> nightly']

  protected override readonly queryKind = 'details'

  async run(): Promise<JobDetails> {
    const {args} = await this.parse(JobShow)
    const jobs = await this.use(BackupJobService)
    const job = await this.unwrap(jobs.show(args.job))
    const zones = this.format === 'table' ? await (await this.use(JobNextService)).zonesOf(job) : []
    return this.present<JobDetails, JobDetails>(job, {columns: jobFields(job, zones, this.runtime.now())})
  }
}
