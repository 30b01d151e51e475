import {EXIT_CODES} from '../../domain/failure.js'
import {latestUndoable, type HistoryRecord} from '../../domain/history/record.js'
import type {Plan} from '../../services/operation/plan.js'
import type {Applied, Diff} from '../../services/resource/apply.js'
import type {ChangeFlags} from '../change.js'
import {asTime} from '../output/human.js'
import {appliedText, planView} from '../resource/plan-text.js'
import {ResourceCommand} from '../resource/resource-command.js'
import {HistoryStore} from './store.js'
import {readHistory} from './view.js'

/** The parts of `undo` that deal with the history files. */
export abstract class UndoCommand extends ResourceCommand {
  static override baseFlags = ResourceCommand.baseFlags

  #records: readonly HistoryRecord[] = []

  /**
   * Finds a history record, or ends the command.
   * @param id default: the latest change that was not reverted yet
   */
  protected async findRecord(id: string | undefined): Promise<HistoryRecord> {
    if (id !== undefined && !/^\d+$/.test(id))
      this.fail('usage', `invalid ID "${id}"`, {hint: 'Use a number from the first column of: homelab proxmox history'})
    const {endpoints} = await this.settings()
    this.#records = this.unwrap(readHistory(new HistoryStore(this.environment), endpoints, (text) => this.note(text)))
    const record =
      id === undefined ? latestUndoable(this.#records) : this.#records.find((known) => known.id === Number(id))
    const missing = id === undefined ? 'there is no change to undo' : `change ${id} not found`
    if (record === undefined) this.fail('not-found', missing, {hint: 'See: homelab proxmox history'})
    this.note(`change ${record.id}: ${record.command}, ${asTime(record.startedAt)}`)
    return record
  }

  protected async revert(record: HistoryRecord, plan: Plan<Diff, Applied>, flags: ChangeFlags): Promise<object> {
    this.undoOf = record.id
    const result = await this.applyPlan(plan, flags, 'Make')
    if (flags['dry-run'] === true) return result
    const applied = result as Applied
    // A deletion is irreversible itself, but it reverts the creation completely.
    const kept = plan.preview.resources.filter(({action}) => action !== 'delete')
    const notUndone = kept.flatMap(({irreversible = [], title}) => irreversible.map((part) => `${title}: ${part}`))
    const isImpossible = !plan.changes && applied.ok && notUndone.length > 0
    // A failed undo stays the latest change. Otherwise a retry would revert an earlier, unrelated change.
    if (isImpossible) this.endWith(EXIT_CODES.refused)
    else if (applied.ok) await this.markUndone(record)
    const text = isImpossible
      ? 'nothing could be undone. To undo an earlier change, pass its ID from: homelab proxmox history'
      : appliedText(applied) + (notUndone.length === 0 ? '' : '; some parts could not be undone')
    return this.present(
      {undoOf: record.id, ...applied, ok: applied.ok && !isImpossible, notUndone},
      planView(text, applied.applied),
    )
  }

  /** Marks a record as undone. Reverting an undo removes the mark from the original record. */
  private async markUndone(record: HistoryRecord): Promise<void> {
    const store = new HistoryStore(this.environment)
    const {undoneAt: _, ...original} = this.#records.find(({id}) => id === record.undoOf) ?? record
    try {
      store.write(original)
      store.write({...record, undoneAt: new Date(this.runtime.now()).toISOString()})
    } catch (error) {
      await this.warning(
        `cannot mark the change as undone in ${store.folder} (${(error as NodeJS.ErrnoException).code})`,
      )
    }
  }
}
