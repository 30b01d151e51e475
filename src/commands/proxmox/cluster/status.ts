import {BaseCommand} from '../../../cli/base-command.js'
import {clusterStatusView} from '../../../cli/node/cluster-table.js'
import {ClusterHealthService, type ClusterHealth} from '../../../services/cluster/health.js'

export default class ClusterStatusCommand extends BaseCommand<ClusterHealth> {
  static override summary = 'Show cluster health, including quorum, nodes and HA.'
  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    "<%= config.bin %> <%= command.id %> --jq '.quorate'",
  ]

  protected override readonly queryKind = 'details'

  async run(): Promise<ClusterHealth> {
    await this.parse(ClusterStatusCommand)
    const health = await this.use(ClusterHealthService)
    const overview = await this.unwrap(health.status())
    // In CSV, the row is the cluster, not a node.
    return this.present(overview, this.format === 'table' ? clusterStatusView(overview) : {})
  }
}
