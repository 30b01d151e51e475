import {jobColumns} from '../../../cli/job/table.js'
import {ListCommand} from '../../../cli/list-command.js'
import {JobLastRunService, type ListedJob} from '../../../services/job/last-run.js'

export default class JobList extends ListCommand<ListedJob> {
  static override summary = 'List backup jobs.'
  static override description =
    "The LAST RUN and RESULT columns show each job's most recent scheduled run in the task history. Listing backup jobs requires the Sys.Audit privilege on /."
  static override hiddenAliases = ['proxmox:job:ls']
  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    "<%= config.bin %> <%= command.id %> --jq '.[] | select(.enabled | not).id'",
  ]

  protected readonly columns = jobColumns
  protected readonly noun = 'backup jobs'

  protected fetch() {
    return this.use(JobLastRunService).then((jobs) => jobs.list())
  }
}
