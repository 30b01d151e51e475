import {nodeOffFlags, NodePowerCommand} from '../../../cli/node/power-command.js'

export default class NodeShutdown extends NodePowerCommand {
  static override summary = 'Shut down a node.'
  static override description = [
    'The command refuses to shut down the node if guests are running on it or the cluster would lose quorum. Use --force to shut down the node despite running guests or a loss of quorum. Guests that `node drain` left running do not block the shutdown.',
    'To power the node on again, use `homelab proxmox node wake`.',
  ].join('\n\n')
  static override examples = [
    '<%= config.bin %> <%= command.id %> pve1',
    '<%= config.bin %> <%= command.id %> pve1 --yes',
  ]
  static override flags = nodeOffFlags

  protected readonly verb = 'shutdown' as const
}
