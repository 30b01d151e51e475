import {BaseCommand} from '../../../cli/base-command.js'
import {nodeArgument, nodeOf} from '../../../cli/node/argument.js'
import {asBytes, asPercent, asUptime} from '../../../cli/output/human.js'
import type {NodeDetails} from '../../../domain/node/info.js'
import {NodeInfoService} from '../../../services/node/info.js'

const asList = (value: unknown): string => (value as readonly number[]).join(' ')

export default class NodeShow extends BaseCommand<NodeDetails> {
  static override summary = 'Show the version, hardware and resource usage of a node.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> pve1',
    '<%= config.bin %> <%= command.id %> pve1 --jq .version',
  ]
  static override args = nodeArgument

  protected override readonly queryKind = 'details'

  async run(): Promise<NodeDetails> {
    const {args} = await this.parse(NodeShow)
    const node = this.unwrap(await nodeOf(args, await this.pve()))
    const nodes = await this.use(NodeInfoService)
    const details = await this.unwrap(nodes.details(node))
    return this.present(details, {
      columns: [
        {key: 'node'},
        {key: 'version', header: 'Proxmox VE'},
        {key: 'kernel'},
        {key: 'bootMode'},
        {key: 'secureBoot'},
        {key: 'cpuModel', header: 'CPU model'},
        {key: 'cpuSockets', header: 'SOCKETS'},
        {key: 'cpuCores', header: 'CORES'},
        {key: 'cpus', header: 'THREADS'},
        {key: 'cpuUsage', header: 'CPU', format: asPercent},
        {key: 'ioWait', header: 'I/O wait', format: asPercent},
        {key: 'loadAverage', header: 'LOAD', format: asList},
        {key: 'memoryUsedBytes', header: 'MEMORY USED', format: asBytes},
        {key: 'memoryBytes', header: 'MEMORY', format: asBytes},
        {key: 'swapUsedBytes', header: 'SWAP USED', format: asBytes},
        {key: 'swapBytes', header: 'SWAP', format: asBytes},
        {key: 'rootUsedBytes', header: 'ROOT USED', format: asBytes},
        {key: 'rootBytes', header: 'ROOT', format: asBytes},
        {key: 'uptimeSeconds', header: 'UPTIME', format: asUptime},
      ],
    })
  }
}
