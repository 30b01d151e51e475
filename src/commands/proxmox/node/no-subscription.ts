import {Args} from '@oclif/core'
import {BaseCommand} from '../../../cli/base-command.js'
import {runChanges} from '../../../cli/change.js'
import {dryRunFlag} from '../../../cli/flags.js'
import {NodeInfoService} from '../../../services/node/info.js'
import {NodeRepositoriesService, type SwitchedRepositories} from '../../../services/node/repositories.js'

export default class NodeNoSubscription extends BaseCommand {
  static override summary = 'Switch nodes to the no-subscription package repository.'
  static override description = [
    'A new Proxmox VE node uses the enterprise repositories, so its updates fail without a subscription. The command enables the no-subscription repository and disables the enterprise repositories. An enterprise Ceph repository is replaced by the no-subscription repository of the same Ceph release.',
    'The command installs no packages, and is safe to run again.',
  ].join('\n\n')
  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> pve1 pve2 --dry-run',
  ]
  static override args = {
    node: Args.string({description: 'Nodes to switch. Default: all online nodes.', ignoreStdin: true}),
  }
  static override strict = false
  static override flags = dryRunFlag

  async run() {
    const {argv, flags} = await this.parse(NodeNoSubscription)
    const nodes = await this.unwrap((await this.use(NodeInfoService)).select(argv.map(String)))
    const repositories = await this.use(NodeRepositoriesService)
    return runChanges(
      this,
      {
        targets: nodes,
        nameOf: (node) => node,
        plan: async (node) => repositories.planNoSubscription(node),
        several: argv.length !== 1,
      },
      flags,
      {
        planned: (preview) => describe(preview, 'would enable', 'would disable'),
        done: (result) => describe(result, 'enabled', 'disabled'),
        nameKey: 'node',
      },
    )
  }
}

function describe({changed, disabled, enabled, node}: SwitchedRepositories, enable: string, disable: string): string {
  if (!changed) return `${node}: already uses the no-subscription repository`

  const changes = [
    ...(enabled.length > 0 ? [`${enable} ${enabled.join(', ')}`] : []),
    ...(disabled.length > 0 ? [`${disable} ${disabled.join(', ')}`] : []),
  ]
  return `${node}: ${changes.join('; ')}`
}
