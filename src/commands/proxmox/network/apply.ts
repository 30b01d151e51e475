import {nodePendingFlags, PendingCommand} from '../../../cli/entry/pending-command.js'

export default class NetworkApply extends PendingCommand {
  static override summary = 'Apply pending network changes on a node.'
  static override description =
    'Shows the pending network changes, applies them, and waits until the node is reachable again.'
  static override examples = ['<%= config.bin %> <%= command.id %> --node pve1']
  static override flags = nodePendingFlags
}
