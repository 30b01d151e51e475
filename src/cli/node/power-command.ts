import {Flags} from '@oclif/core'
import {journalsOf} from '../../config/state/drain-journals.js'
import {NodePowerService, type NodePowerChange, type NodePowerVerb} from '../../services/node/power.js'
import {BaseCommand} from '../base-command.js'
import {runChange} from '../change.js'
import {confirmFlags, dryRunFlag, waitFlags} from '../flags.js'
import type {FlagValues} from '../list-command.js'
import {nodeArgument, nodeOf, type NodeArgument} from './argument.js'

export const nodeOffFlags = {
  ...waitFlags,
  ...dryRunFlag,
  ...confirmFlags,
  force: Flags.boolean({
    description: 'Continue even if guests are running on the node or the cluster would lose quorum.',
  }),
}

const TEXTS = {
  reboot: {question: 'Reboot node', planned: 'would reboot', already: 'is offline'},
  shutdown: {question: 'Shut down node', planned: 'would shut down', already: 'is already off'},
  wake: {question: undefined, planned: 'would wake', already: 'is already online'},
} as const

/** Reboot, shutdown and wake-on-LAN of a node. */
export abstract class NodePowerCommand extends BaseCommand {
  static override args = nodeArgument

  protected abstract readonly verb: NodePowerVerb

  override async run() {
    const parsed = await this.parse()
    const flags = parsed.flags as Partial<FlagValues<typeof nodeOffFlags>>
    const pve = await this.pve()
    const node = await this.unwrap(nodeOf(parsed.args as NodeArgument, pve))
    const nodes = new NodePowerService(pve, journalsOf(this.environment, (await this.settings()).name))
    const {already, planned, question} = TEXTS[this.verb]
    return runChange(this, await this.unwrap(nodes.plan(this.verb, node, flags.force === true)), flags, {
      planned: ({changed}) => (changed ? `${planned} ${node}` : `${node} ${already}`),
      done: (done) => (done.changed ? doneText(done) : `${node} ${already}`),
      // Scripts need no --yes: the node has no running guests, or they use --force.
      ...(question !== undefined && this.prompt.possible && {question: `${question} ${node}?`}),
    })
  }
}

function doneText({node, seconds, state}: NodePowerChange): string {
  if (state === 'asked') return `request sent to ${node}`
  return `${node} is ${state === 'off' ? 'off' : 'back online'} (${seconds} s)`
}
