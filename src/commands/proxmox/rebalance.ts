import {BaseCommand} from '../../cli/base-command.js'
import {runChange} from '../../cli/change.js'
import {confirmFlags, countFlag, dryRunFlag} from '../../cli/flags.js'
import {nodeMoveFlags} from '../../cli/node/move-command.js'
import {rebalanceTables} from '../../cli/node/rebalance-table.js'
import {placementFlags, policyOf} from '../../cli/placement-flags.js'
import {counted} from '../../domain/text/lines.js'
import {RebalanceService, type Rebalance as Plan} from '../../services/migration/rebalance.js'

export default class Rebalance extends BaseCommand {
  static override summary = 'Migrate guests to balance memory usage across nodes.'
  static override description = [
    `The command plans the migrations, shows each node's memory usage before and after, and asks for confirmation. Running VMs are live-migrated, and running containers restart on their new node.

Rebalancing moves each guest at most once, and only to a node with the storage, bridges, devices and memory that it needs. Rebalancing follows your HA rules. Rebalancing does not move guests that an HA rule keeps together.`,
    "The imbalance of the cluster is measured as the standard deviation of memory usage across nodes. A node's memory usage is the memory allocated to its running guests, plus any additional memory that the node uses. A migration is skipped if it reduces the memory imbalance between nodes by less than one percentage point.",
    "Just before each migration starts, the command checks that it is still possible. If a migration fails, no further migrations start. After a failed migration, the exit code is 9 if some guests have already moved, or 12 if a guest's state is unknown.",
  ].join('\n\n')
  static override examples = [
    '<%= config.bin %> <%= command.id %> --dry-run',
    '<%= config.bin %> <%= command.id %> --max-moves 2 --yes',
    {
      description: 'Print the current imbalance',
      command: '<%= config.bin %> <%= command.id %> --dry-run --jq .imbalanceBefore',
    },
  ]
  static override flags = {
    ...nodeMoveFlags,
    ...dryRunFlag,
    ...confirmFlags,
    ...placementFlags,
    'max-moves': countFlag({default: 10, description: 'Maximum number of guests to migrate.', max: 1000}),
  }

  async run() {
    const {flags} = await this.parse(Rebalance)
    const service = new RebalanceService(await this.pve(), policyOf(flags, await this.settings()))
    const plan = await this.unwrap(service.plan(flags['max-moves'], flags.parallel))
    return runChange(this, plan, flags, {
      planned: planText,
      done: (done) =>
        done.balanced ? planText(done) : `${rebalanceTables(done)}\n${counted(done.moves.length, 'guest')} moved`,
      question: `Move ${counted(plan.preview.moves.length, 'guest')}?`,
    })
  }
}

function planText(plan: Plan): string {
  return `${rebalanceTables(plan)}${plan.balanced ? '\nalready balanced: no move would help' : ''}`
}
