import {countFlag} from '../../../cli/flags.js'
import {ListCommand, type FlagValues} from '../../../cli/list-command.js'
import {asTime} from '../../../cli/output/human.js'
import type {ClusterLogEntry} from '../../../domain/cluster/health.js'
import {ClusterHealthService} from '../../../services/cluster/health.js'

const logFlags = {
  limit: countFlag({default: 50, description: 'Maximum number of log lines to show.', max: 10_000}),
}

export default class ClusterLog extends ListCommand<ClusterLogEntry, FlagValues<typeof logFlags>> {
  static override summary = 'Show the cluster log.'
  static override description = 'The cluster log records logins, tasks and configuration changes.'
  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --limit 500 --jq \'.[] | select(.severity == "err") | .message\'',
  ]
  static override flags = logFlags

  protected readonly noun = 'lines'
  protected readonly columns = [
    {key: 'time', format: asTime},
    {key: 'node'},
    {key: 'service'},
    {key: 'severity'},
    {key: 'user'},
    {key: 'message', isText: true},
  ]

  protected async fetch({limit}: FlagValues<typeof logFlags>) {
    const cluster = await this.use(ClusterHealthService)
    return cluster.log(limit)
  }
}
