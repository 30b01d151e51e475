import {allContextsFlag} from '../../../cli/flags.js'
import {ListCommand} from '../../../cli/list-command.js'
import {asBytes, asPercent, asUptime} from '../../../cli/output/human.js'
import type {ClusterNode} from '../../../domain/node/node.js'
import {ClusterService} from '../../../services/cluster/status.js'

export default class NodeList extends ListCommand<ClusterNode> {
  static override summary = 'List nodes and their resource usage.'
  static override hiddenAliases = ['proxmox:node:ls']
  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --sort memoryUsedBytes:desc',
  ]

  static override flags = allContextsFlag

  protected readonly noun = 'nodes'
  protected readonly columns = [
    {key: 'node', whole: true},
    {key: 'status'},
    {key: 'cpus', header: 'CPUS', align: 'right' as const},
    {key: 'cpuUsage', header: 'CPU', format: asPercent, align: 'right' as const},
    {key: 'memoryUsedBytes', header: 'MEMORY USED', format: asBytes, align: 'right' as const},
    {key: 'memoryBytes', header: 'MEMORY', format: asBytes, align: 'right' as const},
    {key: 'diskUsedBytes', header: 'DISK USED', format: asBytes, align: 'right' as const, default: false},
    {key: 'diskBytes', header: 'DISK', format: asBytes, align: 'right' as const, default: false},
    {key: 'uptimeSeconds', header: 'UPTIME', format: asUptime, align: 'right' as const},
    {key: 'haState', header: 'HA', default: false},
  ]

  protected fetch() {
    return this.use(ClusterService).then((cluster) => cluster.listNodes())
  }
}
