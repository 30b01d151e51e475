import {Flags} from '@oclif/core'
import {ListCommand, type FlagValues} from '../../../cli/list-command.js'
import {asBytes, asPercent, asUptime} from '../../../cli/output/human.js'
import type {ClusterResource} from '../../../domain/cluster/health.js'
import {ClusterHealthService} from '../../../services/cluster/health.js'

const TYPES = ['lxc', 'node', 'qemu', 'storage'] as const

const resourceFlags = {
  type: Flags.option({options: TYPES})({description: 'Filter by resource type.'}),
}

type ResourceFlags = FlagValues<typeof resourceFlags>

export default class ClusterResourcesCommand extends ListCommand<ClusterResource, ResourceFlags> {
  static override summary = 'List guests, nodes and storages.'
  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --type storage --sort diskUsedBytes:desc',
  ]
  static override flags = resourceFlags

  protected override readonly nameKey = 'id'
  protected readonly noun = 'resources'
  protected readonly columns = [
    {key: 'id'},
    {key: 'type', default: false},
    {key: 'name'},
    {key: 'node'},
    {key: 'status'},
    {key: 'cpuUsage', header: 'CPU', format: asPercent, align: 'right' as const},
    {key: 'memoryUsedBytes', header: 'MEMORY USED', format: asBytes, align: 'right' as const},
    {key: 'memoryBytes', header: 'MEMORY', format: asBytes, align: 'right' as const},
    {key: 'diskUsedBytes', header: 'DISK USED', format: asBytes, align: 'right' as const},
    {key: 'diskBytes', header: 'DISK', format: asBytes, align: 'right' as const},
    {key: 'uptimeSeconds', header: 'UPTIME', format: asUptime, align: 'right' as const, default: false},
  ]

  protected async fetch({type}: ResourceFlags) {
    const cluster = await this.use(ClusterHealthService)
    return cluster.list().map((rows) => (type === undefined ? rows : rows.filter((row) => row.type === type)))
  }
}
