import {Flags} from '@oclif/core'
import {alwaysWaitFlags} from '../../../cli/flags.js'
import {ListCommand, type FlagValues} from '../../../cli/list-command.js'
import {nodeArgument, nodeOf, type NodeArgument} from '../../../cli/node/argument.js'
import type {NodeUpdate} from '../../../domain/node/info.js'
import {NodeInfoService} from '../../../services/node/info.js'
import {PackageListService} from '../../../services/node/package-lists.js'

const updateFlags = {
  refresh: Flags.boolean({description: "Refresh the node's package lists first."}),
  ...alwaysWaitFlags,
}

type UpdateFlags = FlagValues<typeof updateFlags>

export default class NodeUpdates extends ListCommand<NodeUpdate, UpdateFlags, NodeArgument> {
  static override summary = 'List the package updates available on a node.'
  static override description = [
    'Shows the updates that the node found when it last refreshed its package lists. To refresh the package lists first, use --refresh.',
    'To install the updates, use `homelab autopilot upgrade-nodes` or a shell on the node.',
  ].join('\n\n')
  static override examples = [
    '<%= config.bin %> <%= command.id %> pve1',
    '<%= config.bin %> <%= command.id %> pve1 --refresh -o json --jq length',
  ]
  static override args = nodeArgument
  static override flags = updateFlags

  /** Not only a query, because a flag refreshes the index on the node. */
  protected override readonly queryKind = undefined
  protected override readonly nameKey = 'package'
  protected readonly noun = 'updates'
  protected readonly columns = [
    {key: 'node', default: false},
    {key: 'package', whole: true},
    {key: 'installedVersion', header: 'INSTALLED'},
    {key: 'version'},
    {key: 'origin'},
    {key: 'section', default: false},
    {key: 'priority', default: false},
    {key: 'title', default: false},
  ]

  protected async fetch(flags: UpdateFlags, args: NodeArgument) {
    const node = this.unwrap(await nodeOf(args, await this.pve()))
    const nodes = await this.use(NodeInfoService)
    const updates = await nodes.updates(node, flags.refresh, this.waitOptions(flags))
    const doubt = updates.isOk() ? await (await this.use(PackageListService)).whyIncomplete(node) : undefined
    if (doubt !== undefined) await this.warning(`updates of ${node} may be missing: ${doubt}`)
    return updates
  }
}
