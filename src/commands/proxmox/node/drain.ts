import {Flags} from '@oclif/core'

import {readDrainPlan, writeDrainPlan} from '../../../cli/node/drain-plan-file.js'
import {confirmFlags, dryRunFlag, textFlag} from '../../../cli/flags.js'
import {nodeArgument, nodeOf} from '../../../cli/node/argument.js'
import {moveText, NodeMoveCommand, nodeMoveFlags, section} from '../../../cli/node/move-command.js'
import type {DrainPlan} from '../../../domain/migration/drain.js'
import {guestLabel} from '../../../domain/guest.js'
import {DrainService, type Drained} from '../../../services/migration/drain.js'
import {runChange} from '../../../cli/change.js'

export default class NodeDrain extends NodeMoveCommand {
  static override summary = 'Migrate all running guests off a node.'
  static override description = [
    'Draining a node live-migrates its running VMs, and its running containers are restarted on their new nodes. Stopped guests stay on a drained node unless you use --with-stopped. Templates always stay on a drained node. To move the guests back to a drained node, use `homelab proxmox node return`.',
    'Before draining a node, the command plans all migrations, based on memory, storage, bridges, devices and HA rules. In a terminal, the command shows the migration plan and asks for confirmation. If a running guest cannot be migrated, `node drain` moves no guests unless you set --blocked.',
    'To move HA guests, the command enables maintenance mode on the node over SSH, using the `ssh` settings of your context. Without SSH access to the node, `node drain` skips maintenance mode and migrates HA guests one by one. A drain without SSH access cannot move a guest that an HA rule would send straight back to the node.',
    'The migration plan is checked again before each guest moves. If the migration plan is no longer valid, the node drain stops with exit code 8. If the state of a guest is unknown, `node drain` stops with exit code 12. To resume an interrupted node drain, run the same command again.',
  ].join('\n\n')
  static override examples = [
    '<%= config.bin %> <%= command.id %> pve1 --dry-run',
    '<%= config.bin %> <%= command.id %> pve1 --blocked shutdown',
    {
      command: '<%= config.bin %> <%= command.id %> pve1 --dry-run --plan pve1.json',
      description: 'Save the plan, to run it later with --plan pve1.json',
    },
  ]
  static override args = nodeArgument
  static override flags = {
    ...nodeMoveFlags,
    ...dryRunFlag,
    ...confirmFlags,
    plan: textFlag(
      'Run the migration plan saved in this file. With --dry-run, --plan saves the migration plan to the file instead of running it.',
      'FILE',
    ),
    blocked: Flags.option({options: ['fail', 'shutdown', 'leave'] as const})({
      description:
        'How to handle running guests that cannot be migrated: abort the drain (fail), stop them until `node return` (shutdown), or keep them running (leave). Default: fail.',
    }),
    'with-stopped': Flags.boolean({description: 'Also migrate stopped guests where possible.'}),
    'with-local-disks': Flags.boolean({
      description: 'Also migrate guests with local disks, by copying the disks to the target node.',
    }),
  }

  async run() {
    const {args, flags} = await this.parse(NodeDrain)
    const {blocked, parallel, plan: file} = flags
    const node = await this.unwrap(nodeOf(args, await this.pve()))
    const saved = file === undefined || flags['dry-run'] ? undefined : this.unwrap(readDrainPlan(this.runtime, file))
    const drains = new DrainService(await this.pve(), await this.drainSettings(flags))
    const plan = await this.unwrap(
      drains.plan(
        node,
        {
          parallel,
          ...(blocked !== undefined && {blocked}),
          ...(flags['with-stopped'] && {withStopped: true}),
          ...(saved !== undefined && {plan: saved}),
        },
        this.waitOptions(flags),
      ),
    )
    if (flags['dry-run'] && file !== undefined) {
      this.unwrap(writeDrainPlan(this.runtime, file, plan.preview, this.runtime.now().toString(36)))
      this.note(`plan saved to ${file}; to run it: homelab proxmox node drain ${node} --plan ${file}`)
    }

    if (plan.changes && !flags.yes && !flags['dry-run'] && !this.prompt.possible) this.note(planText(plan.preview))
    return runChange(this, plan, flags, {
      planned: planText,
      done: doneText,
      // Prompt only in a terminal. Scripts need no --yes, because `node return` undoes a drain.
      ...(this.prompt.possible && {question: `Drain ${node}?`}),
    })
  }
}

function planText({away, blocked, byHa, moves, node, possible, resumed, shutdowns, staying}: DrainPlan): string {
  const shut = new Set(shutdowns.map(({vmid}) => vmid))
  const held = blocked.filter(({vmid}) => !shut.has(vmid))
  return [
    ...(resumed ? [`Resuming an interrupted drain of ${node}; already moved: ${away.length}`] : []),
    ...section('To move by HA, in maintenance mode:', byHa, () => ''),
    ...section('To move:', moves, moveText),
    ...section('To shut down (started again on return):', shutdowns, () => ''),
    ...section(
      possible ? 'Cannot move:' : 'Cannot move, so nothing will be moved (see --blocked):',
      held,
      ({reason}) => `: ${reason}`,
    ),
    ...section('Not moved:', staying, ({reason}) => ` (${reason})`),
    ...(moves.length + shutdowns.length + byHa.length + held.length === 0 ? [`No running guests on ${node}`] : []),
  ].join('\n')
}

function doneText({changed, empty, left, maintenance, moved, node, shutDown}: Drained): string {
  const rest = empty
    ? `no running guests on ${node}`
    : `still running on ${node}: ${left.map((guest) => guestLabel(guest)).join(', ')}`
  const mode = maintenance ? `; ${node} is in maintenance mode` : ''
  return `${changed ? `${moved.length} guests moved, ${shutDown.length} shut down; ` : 'no changes: '}${rest}${mode}`
}
