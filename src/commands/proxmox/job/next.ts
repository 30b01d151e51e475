import {Args, Flags} from '@oclif/core'
import {countFlag} from '../../../cli/flags.js'
import {scheduleFlag} from '../../../cli/job/flags.js'
import {coverageOf} from '../../../cli/job/table.js'
import {ListCommand, type FlagValues} from '../../../cli/list-command.js'
import type {Column} from '../../../cli/output/columns.js'
import {asTime} from '../../../cli/output/human.js'
import {defined} from '../../../domain/defined.js'
import {JobNextService, type PlannedRun} from '../../../services/job/next.js'

const nextFlags = {
  count: countFlag({description: 'Number of upcoming backup job runs to show.', default: 10, max: 1000}),
  schedule: Flags.string(scheduleFlag),
}

export default class JobNext extends ListCommand<PlannedRun, FlagValues<typeof nextFlags>> {
  static override summary = 'List the upcoming runs of backup jobs.'
  static override description = `By default, the command lists the upcoming runs of all enabled backup jobs. Use --schedule to test a schedule before you create a job.

Each node runs a backup job in its own local time. If your nodes are in different time zones, the output has one line per time zone.`

  static override strict = false
  static override args = {job: Args.string({description: 'IDs of the backup jobs.', required: false})}
  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> nightly --count 3',
    '<%= config.bin %> <%= command.id %> --schedule "sun *-1..7 04:00"',
  ]

  static override flags = nextFlags

  protected readonly noun = 'runs'
  protected readonly columns: readonly Column<PlannedRun>[] = [
    {key: 'at', header: 'AT', format: (value, run) => run.localTime?.replace('T', ' ') ?? asTime(value)},
    {key: 'job', whole: true},
    {key: 'schedule'},
    {
      key: 'saves',
      format: (_value, run) => (run.saves === undefined ? '' : coverageOf(run.saves)),
    },
    {key: 'storage'},
    {key: 'nodes', format: (value) => (value as string[]).join(', ')},
    {key: 'timeZone', default: false},
  ]

  protected async fetch({count, schedule}: FlagValues<typeof nextFlags>) {
    const parsed = await this.parse(JobNext)
    const ids = parsed.argv as string[]
    if (schedule !== undefined && ids.length > 0) {
      this.fail('usage', '--schedule cannot be used with job ids', {hint: 'Leave one of them out'})
    }

    const service = await this.use(JobNextService)
    return service.next({ids, count, ...defined({schedule})})
  }
}
