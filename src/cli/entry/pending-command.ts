import type {Pending} from '../../domain/entry/kind.js'
import {PendingService, type PendingPreview, type PendingResult} from '../../services/entry/pending.js'
import {PlaceService} from '../../services/entry/place.js'
import type {Plan} from '../../services/operation/plan.js'
import {BaseCommand} from '../base-command.js'
import {type ChangeFlags, runChange} from '../change.js'
import {alwaysWaitFlags, confirmFlags, dryRunFlag} from '../flags.js'
import {ownerFlags} from './flags.js'
import {LOCKOUT_WARNING} from './undoable-command.js'

/** Shows pending network changes, and applies or reverts them. */
export abstract class PendingCommand extends BaseCommand {
  static override baseFlags = BaseCommand.baseFlags
  static override flags = {...confirmFlags, ...dryRunFlag, ...alwaysWaitFlags}

  protected readonly pending: Pending = 'network'
  protected readonly isRevert: boolean = false

  override async run() {
    const {flags} = await this.parse()
    const node =
      this.pending === 'sdn'
        ? ''
        : await this.unwrap((await this.use(PlaceService)).node((flags as {node?: string}).node))
    const service = await this.use(PendingService)
    const plan: Plan<PendingPreview, PendingResult> = await this.unwrap(
      this.isRevert ? service.planRevert(node) : service.planApply(this.pending, node),
    )
    const where = node === '' ? '' : ` on ${node}`
    const verb = this.isRevert ? 'Revert' : 'Apply'
    const none = `no pending changes${where}`
    return runChange(this, plan, flags as ChangeFlags, {
      planned: ({changes}) => (changes.length === 0 ? none : [`Pending changes${where}:`, ...changes].join('\n')),
      done: ({changed}) => (changed ? `changes ${this.isRevert ? 'reverted' : 'applied'}${where}` : none),
      question: `${verb} these changes${where}?${node === '' || this.isRevert ? '' : ` ${LOCKOUT_WARNING}`}`,
      progress: `${verb.toLowerCase()} the changes${where}`,
      nameKey: 'node',
    })
  }
}

/** Flags for the pending changes of one node. */
export const nodePendingFlags = {...PendingCommand.flags, ...ownerFlags.node}
