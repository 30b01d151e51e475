import {Flags} from '@oclif/core'
import {ListCommand, type FlagValues} from '../../../cli/list-command.js'
import {nodeArgument, nodeOf, type NodeArgument} from '../../../cli/node/argument.js'
import type {NodeService} from '../../../domain/node/info.js'
import {NodeInfoService} from '../../../services/node/info.js'

const serviceFlags = {
  down: Flags.boolean({description: 'Show only system services that are enabled but not running.'}),
}

export default class NodeServices extends ListCommand<NodeService, FlagValues<typeof serviceFlags>, NodeArgument> {
  static override summary = 'List the system services of a node.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> pve1',
    '<%= config.bin %> <%= command.id %> pve1 --down',
  ]
  static override args = nodeArgument
  static override flags = serviceFlags

  protected readonly noun = 'services'
  protected readonly columns = [
    {key: 'service', whole: true},
    {key: 'state'},
    {key: 'unitState', header: 'UNIT'},
    {key: 'activeState', header: 'ACTIVE', default: false},
    {key: 'description'},
  ]

  protected async fetch({down}: FlagValues<typeof serviceFlags>, args: NodeArgument) {
    const node = this.unwrap(await nodeOf(args, await this.pve()))
    const nodes = await this.use(NodeInfoService)
    return down ? nodes.servicesDown(node) : nodes.services(node)
  }
}
