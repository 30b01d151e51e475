import {BaseCommand} from '../../../cli/base-command.js'
import {ClusterHealthService} from '../../../services/cluster/health.js'

export default class ClusterOptions extends BaseCommand {
  static override summary = 'Show the datacenter options.'
  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    {
      description: 'Change a datacenter option',
      command: '<%= config.bin %> proxmox api put /cluster/options -d keyboard=de',
    },
  ]

  async run() {
    await this.parse(ClusterOptions)
    const cluster = await this.use(ClusterHealthService)
    const options = await this.unwrap(cluster.options())
    return this.present(options, {
      columns: Object.keys(options).map((key) => ({key, header: key, format: asOption})),
    })
  }
}

/** Formats a value as in datacenter.cfg: `type=secure,network=10.0.0.0/24`, `a;b`. */
function asOption(value: unknown): string {
  if (Array.isArray(value)) return value.length === 0 ? '-' : value.join(';')
  return typeof value === 'object' && value !== null
    ? Object.entries(value)
        .map(([key, part]) => `${key}=${String(part)}`)
        .join(',')
    : String(value)
}
