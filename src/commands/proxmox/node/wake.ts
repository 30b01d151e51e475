import {dryRunFlag, waitFlags} from '../../../cli/flags.js'
import {NodePowerCommand} from '../../../cli/node/power-command.js'

export default class NodeWake extends NodePowerCommand {
  static override summary = 'Power on a node with Wake-on-LAN.'
  static override description =
    'An online node sends the Wake-on-LAN packet to the MAC address set in the options of the node to wake. The command waits until the node has rejoined the cluster.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> pve1',
    '<%= config.bin %> <%= command.id %> pve1 --no-wait',
  ]
  static override flags = {...waitFlags, ...dryRunFlag}

  protected readonly verb = 'wake' as const
}
