import {nodeOffFlags, NodePowerCommand} from '../../../cli/node/power-command.js'

export default class NodeReboot extends NodePowerCommand {
  static override summary = 'Reboot a node.'
  static override description = [
    'Reboots the node and waits until it has rejoined the cluster.',
    'The command refuses to reboot if guests are running on the node or the cluster would lose quorum. Use --force to reboot the node despite running guests or a loss of quorum. Guests that `node drain` left running do not block the reboot.',
  ].join('\n\n')
  static override examples = [
    '<%= config.bin %> <%= command.id %> pve1',
    '<%= config.bin %> <%= command.id %> pve1 --yes',
  ]
  static override flags = nodeOffFlags

  protected readonly verb = 'reboot' as const
}
