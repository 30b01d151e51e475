import {nodePendingFlags, PendingCommand} from '../../../cli/entry/pending-command.js'

export default class NetworkRevert extends PendingCommand {
  static override summary = 'Discard pending network changes on a node.'
  static override examples = ['<%= config.bin %> <%= command.id %> --node pve1']
  static override flags = nodePendingFlags
  protected override readonly isRevert = true
}
