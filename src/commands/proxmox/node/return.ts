import {runChange} from '../../../cli/change.js'
import {dryRunFlag} from '../../../cli/flags.js'
import {nodeArgument, nodeOf} from '../../../cli/node/argument.js'
import {moveText, NodeMoveCommand, nodeMoveFlags, section} from '../../../cli/node/move-command.js'
import {EXIT_CODES, failure} from '../../../domain/failure.js'
import {guestLabel} from '../../../domain/guest.js'
import {homelab, joinProse, prose, type Prose} from '../../../domain/text/advice.js'
import {ReturnService, type NodeReturnPlan, type Returned} from '../../../services/migration/return.js'

export default class NodeReturn extends NodeMoveCommand {
  static override summary = 'Move guests back to a drained node.'
  static override description = [
    'Undoes `homelab proxmox node drain`. The command migrates guests and their local disks back to the drained node, and starts the guests that `node drain` shut down. If `node drain` put the node into HA maintenance mode, `node return` ends that mode. Run `node return` on the same machine where you ran `node drain`.',
    'If some guests cannot move back to the drained node, the command moves the others and exits with code 9. Run `node return` again to retry the guests that did not move back.',
    "Guests that return to a drained node may use all of its memory. To set a limit on the node's memory usage, use --memory-ceiling.",
  ].join('\n\n')
  static override examples = [
    '<%= config.bin %> <%= command.id %> pve1 --dry-run',
    '<%= config.bin %> <%= command.id %> pve1',
  ]
  static override args = nodeArgument
  static override flags = {...nodeMoveFlags, ...dryRunFlag}

  async run() {
    const {args, flags} = await this.parse(NodeReturn)
    const node = await this.unwrap(nodeOf(args, await this.pve()))
    const returns = new ReturnService(
      await this.pve(),
      await this.drainSettings({...flags, 'with-local-disks': true}, flags['delete-series']),
    )
    const plan = await this.unwrap(returns.plan(node, flags.parallel, this.waitOptions(flags)))
    const result = await runChange(this, plan, flags, {
      planned: planText,
      done: (done) => (plan.preview.known ? doneText(done) : planText(plan.preview)),
    })
    if (flags['dry-run'] && plan.preview.blocked.length > 0) this.endWith(EXIT_CODES.partial)
    if ('complete' in result && !result.complete) {
      this.endWith(EXIT_CODES.partial)
      this.repeatOnStderr([
        failure('partial', `the return to ${node} is incomplete\n${outcomeText(result)}`, {hint: retryHint(node)}),
      ])
    }

    return result
  }
}

function planText({blocked, byHa, known, maintenance, moves, node, starts}: NodeReturnPlan): string {
  if (!known) return `Nothing to move back: no drain of ${node} was run on this machine`
  if (blocked.length + moves.length + starts.length === 0 && !maintenance) return `All guests are back on ${node}`
  return [
    ...(maintenance ? [`The maintenance mode of ${node} ends`] : []),
    ...section('To move by HA:', byHa, () => ''),
    ...section('To move:', moves, moveText),
    ...section('To start:', starts, (guest) => ` on ${guest.node}`),
    ...section('Cannot move back:', blocked, ({reason}) => `: ${reason}`),
  ].join('\n')
}

function doneText(returned: Returned): Prose {
  return joinProse([outcomeText(returned), !returned.complete && retryHint(returned.node)], '\n')
}

function retryHint(node: string): Prose {
  return prose`To retry the others: ${homelab`proxmox node return ${node}`}`
}

function outcomeText({blocked, failed, moved, node, started}: Returned): string {
  return [
    ...blocked.map((guest) => `${guestLabel(guest)} stays on ${guest.node}: ${guest.reason}`),
    ...failed.map((guest) => `${guestLabel(guest)}: ${guest.error.message}`),
    `${moved.length} guests moved back to ${node}, ${started.length} started`,
  ].join('\n')
}
