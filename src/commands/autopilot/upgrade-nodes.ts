import {Args, Flags} from '@oclif/core'
import {AutopilotCommand} from '../../autopilot/cli/command.js'
import {nodeUpgradeService, upgradePlanText} from '../../autopilot/cli/nodes.js'
import {UPGRADES} from '../../autopilot/cli/output/runs.js'
import {checkNoUnfinishedUpgrade, NodeUpgrades, recordUpgrade} from '../../autopilot/updates/nodes/runs.js'
import {confirm} from '../../cli/change.js'
import {confirmFlags, dryRunFlag} from '../../cli/flags.js'
import {deleteSeriesFlag, offerSeriesDeletion} from '../../cli/guest/series-offer.js'
import {markAsPreviews, showResults} from '../../cli/output/results.js'
import {counted} from '../../domain/text/lines.js'
import {fanOut} from '../../services/operation/fan-out.js'

export default class AutopilotUpgradeNodes extends AutopilotCommand {
  static override summary = 'Upgrade Proxmox VE nodes one at a time.'
  static override description = [
    'While a node is upgraded, its guests keep running on the other nodes. The command needs SSH access to each node as root.',
    'Each node is upgraded in these steps:\n1. Check quorum, guest backups and running tasks.\n2. Migrate the guests to other nodes.\n3. Install all package updates, and reboot if needed.\n4. Wait until the node has rejoined the cluster and its storages are active.\n5. Migrate the guests back to the upgraded node.',
    'A single node only gets its packages, after the same checks. No guest is stopped, and a needed reboot stays open as a warning. With --reboot, Proxmox VE shuts the guests down, and the command starts them again afterwards.',
    'The node upgrade stops at the first problem. A stopped upgrade exits with code 8 if nothing was changed, and 12 otherwise. After you fix the problem, continue the node upgrade with `homelab autopilot resume`.',
  ].join('\n\n')
  static override examples = [
    {
      description: 'Preview the upgrade without changing anything',
      command: '<%= config.bin %> <%= command.id %> --dry-run',
    },
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> pve2 pve3 --blocked shutdown',
    {
      description: 'Upgrade a single node, and reboot it if needed',
      command: '<%= config.bin %> <%= command.id %> --reboot',
    },
  ]
  static override args = {node: Args.string({description: 'Nodes to upgrade. Default: all nodes.', ignoreStdin: true})}
  static override strict = false
  static override flags = {
    ...dryRunFlag,
    ...confirmFlags,
    blocked: Flags.option({default: 'fail', options: ['fail', 'shutdown'] as const})({
      description:
        'How to handle running guests that cannot be migrated: abort the upgrade (fail), or stop them until the node is upgraded (shutdown).',
    }),
    'with-local-disks': Flags.boolean({
      description: 'Also migrate guests with local disks, by copying the disks to the target node.',
    }),
    ...deleteSeriesFlag,
    reboot: Flags.boolean({
      description:
        'Reboot a single node if it needs that, and start its guests again. Asks first. The nodes of a cluster need no flag.',
    }),
    'without-backups': Flags.boolean({description: 'Upgrade a node even if some of its guests have no recent backup.'}),
    'allow-quorum-loss': Flags.boolean({
      description: 'Upgrade a node even if the cluster loses quorum while the node is down, as in a two-node cluster.',
    }),
  }

  protected override readonly worksWithoutFile = true

  async run() {
    const {argv, flags} = await this.parse(AutopilotUpgradeNodes)
    const autopilot = await this.open()
    const context = await this.unwrap(this.clusterContext())
    const nodes = await this.unwrap(nodeUpgradeService(autopilot, context, this.environment, this.usesDefaults))
    const chosen = await this.unwrap(nodes.choose(argv as string[]))
    this.unwrap(checkNoUnfinishedUpgrade(autopilot, chosen))
    const deletesSeries = await offerSeriesDeletion(this, flags, async () =>
      nodes.heldBySeries(chosen, flags['with-local-disks']),
    )
    const rules = {
      allowQuorumLoss: flags['allow-quorum-loss'],
      shutDownBlocked: flags.blocked === 'shutdown',
      withLocalDisks: flags['with-local-disks'],
      withoutBackups: flags['without-backups'],
      reboot: flags.reboot,
      ...(deletesSeries && {deletesSeries}),
    }
    // Check all nodes first, so that most problems are found before anything changes.
    this.progress.start(`check ${counted(chosen.length, 'node')}`)
    const planOf = (node: string) => nodes.plan(node, rules, flags['dry-run'])
    const plans = await fanOut(chosen, String, planOf, {parallel: 4, signal: this.signal})
    const found = plans.map((plan) => (plan.ok ? plan.value : this.fail(plan.error)))
    this.progress.stop()
    const text = found.map((plan) => upgradePlanText(plan)).join('\n')
    if (flags['dry-run']) return showResults(this, markAsPreviews(plans), chosen.length, {text})

    const stopsGuests = flags.reboot && found.some(({restarts}) => restarts !== undefined)
    if ((this.prompt.possible || stopsGuests) && !flags.yes) {
      this.note(text)
      await confirm(this, `Upgrade ${chosen.join(', ')}?`, flags)
    }

    const run = recordUpgrade(autopilot, chosen, rules)
    const upgrades = autopilot.part(NodeUpgrades)
    return this.report(autopilot, chosen.length, UPGRADES, async (onDone, onPhase) =>
      this.unwrap(await upgrades.resume(run, {parallel: 1, signal: this.signal, onDone, onPhase, nodes})),
    )
  }
}
