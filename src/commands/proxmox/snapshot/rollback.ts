import {Flags} from '@oclif/core'
import {ok} from 'neverthrow'
import type {Typed} from '../../../cli/ask-missing.js'
import {BaseCommand} from '../../../cli/base-command.js'
import {nativeFlag} from '../../../cli/flags.js'
import {confirmByName, guestActionFlags, isSelection, selectGuests} from '../../../cli/guest/action-command.js'
import {deleteSeriesFlag, offerSeriesDeletion} from '../../../cli/guest/series-offer.js'
import {asTime} from '../../../cli/output/human.js'
import {changeSnapshots, guestsAndSnapshot, type SnapshotOutput} from '../../../cli/snapshot/change.js'
import type {Question} from '../../../cli/terminal/questions.js'
import {volumeSteps} from '../../../domain/backup/volume-text.js'
import {guestLabel, type Guest} from '../../../domain/guest.js'
import {seriesText} from '../../../domain/snapshot/series.js'
import {joinProse, prose, type Prose} from '../../../domain/text/advice.js'
import {SnapshotRollbackService, type RollbackPreview, type RolledBack} from '../../../services/snapshot/rollback.js'

type SnapshotRollbackOutput = SnapshotOutput<RollbackPreview, RolledBack>

export default class SnapshotRollback extends BaseCommand<SnapshotRollbackOutput> {
  static override summary = 'Roll back a guest to a snapshot.'
  static override description = `A rollback discards all disk and configuration changes made since the snapshot. It also rewinds disks that backups leave out, and detaches disks that were added since. To confirm the rollback, type the guest's name or pass --yes. To roll back several guests to snapshots with the same name, list the guests before the snapshot, or use -l or --all.

A running guest is stopped for the rollback and then started again, unless you pass --no-start. Before stopping the guest for a rollback, the command checks for locks, missing storages and storage limitations.

On ZFS and on storages that use volume chains, you can roll back only to the most recent snapshot. If the newer ones belong to an autopilot series, the command offers to delete them.`
  static override usage = '<%= command.id %> GUEST... SNAPSHOT [-l key=value...] [--all] [--start | --no-start] [-y]'
  static override examples = [
    '<%= config.bin %> <%= command.id %> web before-upgrade',
    '<%= config.bin %> <%= command.id %> web db before-upgrade --no-start --yes',
    '<%= config.bin %> <%= command.id %> -l tag=lab clean --start --yes',
  ]
  static override strict = false
  static override args = guestsAndSnapshot
  static override flags = {
    ...guestActionFlags,
    ...nativeFlag,
    ...deleteSeriesFlag,
    start: Flags.boolean({
      allowNo: true,
      description: 'Start the guest after the rollback. Default: only if it was running.',
    }),
  }

  async run(): Promise<SnapshotRollbackOutput> {
    const {argv, flags} = await this.parse(SnapshotRollback)
    const words = argv as string[]
    const selection = isSelection(flags)
    const guestNames = words.slice(0, -1)
    const snapshot = words.at(-1)
    if (snapshot === undefined || (!selection && guestNames.length === 0)) {
      const hint = `Write: snapshot rollback ${selection ? '-l key=value' : 'GUEST...'} SNAPSHOT`
      this.fail('usage', 'missing snapshot name', {hint})
    }

    const guests = await selectGuests(this, undefined, guestNames, flags)
    const service = await this.use(SnapshotRollbackService)
    const deletesSeries = await offerSeriesDeletion(this, flags, async () => {
      const lines: string[] = []
      for (const guest of guests) {
        const plan = await service.plan(guest, snapshot, flags.start, {deletesSeries: true})
        const newer = plan.unwrapOr(undefined)?.preview.seriesSnapshots
        if (newer !== undefined) lines.push(`${guestLabel(guest)} cannot roll back past ${seriesText(newer)}`)
      }

      return ok(lines)
    })
    return changeSnapshots<RollbackPreview, RolledBack>(this, flags, {
      verb: 'roll back',
      past: 'rolled back',
      targets: guests,
      several: selection || guestNames.length > 1,
      plan: (guest) => service.plan(guest, snapshot, flags.start, {deletesSeries}),
      question: async (plans) => {
        for (const {text} of plans) this.note(prose`  ${text}`)

        const question = (what: string) => `Roll back ${what} to ${snapshot}? All later changes are lost.`
        await confirmByName(this, undefined, question, plans)
      },
      planned: plannedText,
      done: rolledBackText,
    })
  }

  protected override async questions({argv, flags}: Typed): Promise<readonly Question[]> {
    const words: readonly Question[] = [
      {key: 'guest', ask: 'Which guest?'},
      {
        key: 'snapshot',
        ask: 'To which snapshot?',
        none: ({guest = []}) => `${(guest[0] ?? argv.join(' ')) || 'the guest'} has no snapshots`,
      },
    ]
    return words.slice(argv.length + (isSelection(flags) ? 1 : 0))
  }
}

function plannedText({createdAt, seriesSnapshots, snapshot, start, volumes}: RollbackPreview, guest: Guest): string {
  const date = createdAt === undefined ? '' : ` (${asTime(createdAt)})`
  const after = start ? 'running' : 'stopped'
  const headline = `would roll back ${guestLabel(guest)} on ${guest.node} to ${snapshot}${date}; it would be ${after} afterwards`
  const deletion = seriesSnapshots === undefined ? [] : [`would delete the newer ${seriesText(seriesSnapshots)}`]
  return [headline, ...deletion, ...volumeSteps(volumes)].join('\n  ')
}

function rolledBackText(changed: RolledBack): Prose {
  const {notes = [], seriesSnapshots, snapshot, status, upid} = changed
  const deletion = seriesSnapshots === undefined ? [] : [`deleted the newer ${seriesText(seriesSnapshots)}`]
  return (
    upid ??
    joinProse([`${guestLabel(changed)} was rolled back to ${snapshot} and is ${status}`, ...deletion, ...notes], '\n')
  )
}
