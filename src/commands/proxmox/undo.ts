import {Args, Flags} from '@oclif/core'
import {Result} from 'neverthrow'
import type {ChangeFlags} from '../../cli/change.js'
import {alwaysWaitFlags, confirmFlags, dryRunFlag} from '../../cli/flags.js'
import {HistoryStore} from '../../cli/history/store.js'
import {readHistory} from '../../cli/history/view.js'
import {asTime} from '../../cli/output/human.js'
import {restartFlag} from '../../cli/resource/flags.js'
import {appliedText, planView} from '../../cli/resource/plan-text.js'
import {ResourceCommand} from '../../cli/resource/resource-command.js'
import {EXIT_CODES} from '../../domain/failure.js'
import {latestUndoable, type HistoryRecord} from '../../domain/history/record.js'
import {homelab, joinProse, prose} from '../../domain/text/advice.js'
import {HistoryUndoService} from '../../services/history/undo.js'
import type {Plan} from '../../services/operation/plan.js'
import type {Applied, Diff} from '../../services/resource/apply.js'

export default class Undo extends ResourceCommand {
  static override summary = 'Revert a configuration change made from this machine.'
  static override description = [
    'The command shows its plan, asks for confirmation, and restores the settings that a command in `homelab proxmox history` changed. Without an ID, it reverts the latest change, and each further run goes one step back. To redo a change, undo its undo.',
    'If someone has changed one of the same settings since, nothing is reverted and the exit code is 6. The plan names what cannot be undone, such as grown disks, deleted guests and replaced secrets. If nothing can be undone, the exit code is 8. To restore the data of a guest, use `homelab proxmox snapshot rollback` or `homelab proxmox backup restore`.',
  ].join('\n\n')
  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> 12 --dry-run',
    '<%= config.bin %> <%= command.id %> 12 --skip-conflicts',
  ]
  static override args = {
    id: Args.string({description: 'ID of the change in the history. Default: the latest change.'}),
  }
  static override flags = {
    force: Flags.boolean({
      description: 'Also revert settings that were changed again since.',
      exclusive: ['skip-conflicts'],
    }),
    'skip-conflicts': Flags.boolean({
      description: 'Keep settings that were changed again since, and revert the others.',
    }),
    ...restartFlag,
    ...dryRunFlag,
    ...confirmFlags,
    ...alwaysWaitFlags,
  }

  #records: readonly HistoryRecord[] = []

  async run() {
    const {args, flags} = await this.parse(Undo)
    const record = await this.findRecord(args.id)
    const onConflict = conflictPolicy(flags)
    const settings = {...(await this.applySettings()), restart: flags.restart}
    const plan = await this.unwrap((await this.use(HistoryUndoService)).plan(record, onConflict, settings))
    return this.revert(record, plan, flags)
  }

  /**
   * Finds a history record, or ends the command.
   * @param id default: the latest change that was not reverted yet
   */
  private async findRecord(id: string | undefined): Promise<HistoryRecord> {
    if (id !== undefined && !/^\d+$/.test(id)) {
      this.fail('usage', `invalid ID "${id}"`, {
        hint: prose`Use a number from the first column of: ${homelab`proxmox history`}`,
      })
    }

    const {endpoints} = await this.settings()
    this.#records = this.unwrap(readHistory(new HistoryStore(this.environment), endpoints, (text) => this.note(text)))
    const record =
      id === undefined ? latestUndoable(this.#records) : this.#records.find((known) => known.id === Number(id))
    const missing = id === undefined ? 'there is no change to undo' : `change ${id} not found`
    if (record === undefined) this.fail('not-found', missing, {hint: prose`See: ${homelab`proxmox history`}`})

    this.note(`change ${record.id}: ${record.command}, ${asTime(record.startedAt)}`)
    return record
  }

  private async revert(record: HistoryRecord, plan: Plan<Diff, Applied>, flags: ChangeFlags) {
    this.undoOf = record.id
    const result = await this.applyPlan(plan, flags, 'Make')

    // A deletion is irreversible itself, but it reverts the creation completely.
    const kept = plan.preview.resources.filter(({action}) => action !== 'delete')
    const notUndone = kept.flatMap(({irreversible = [], title}) => irreversible.map((part) => prose`${title}: ${part}`))
    if (flags['dry-run'] === true) {
      const isReadable = plan.preview.resources.every(({action}) => action !== 'unknown')
      if (!plan.changes && isReadable && notUndone.length > 0) this.endWith(EXIT_CODES.refused)
      return result
    }

    const applied = result as Applied
    const isImpossible = !plan.changes && applied.ok && notUndone.length > 0
    // A failed undo stays the latest change. Otherwise a retry would revert an earlier, unrelated change.
    if (isImpossible) this.endWith(EXIT_CODES.refused)
    else if (applied.ok) await this.markUndone(record)

    const text = isImpossible
      ? prose`nothing could be undone. To undo an earlier change, pass its ID from: ${homelab`proxmox history`}`
      : joinProse([appliedText(applied), notUndone.length > 0 && 'some parts could not be undone'], '; ')
    return this.present(
      {undoOf: record.id, ...applied, ok: applied.ok && !isImpossible, notUndone},
      planView(text, applied.applied),
    )
  }

  /** Marks a record as undone. Reverting an undo removes the mark from the original record. */
  private async markUndone(record: HistoryRecord): Promise<void> {
    const store = new HistoryStore(this.environment)
    const {undoneAt: _, ...original} = this.#records.find(({id}) => id === record.undoOf) ?? record
    const written = Result.fromThrowable(
      () => {
        store.write(original)
        store.write({...record, undoneAt: new Date(this.runtime.now()).toISOString()})
      },
      (error) => (error as NodeJS.ErrnoException).code,
    )()
    if (written.isErr()) await this.warning(`cannot mark the change as undone in ${store.folder} (${written.error})`)
  }
}

function conflictPolicy(flags: {force: boolean; 'skip-conflicts': boolean}) {
  if (flags.force) return 'overwrite'
  return flags['skip-conflicts'] ? 'skip' : 'fail'
}
