import {Args, Flags} from '@oclif/core'
import type {Typed} from '../../../cli/ask-missing.js'
import {BaseCommand} from '../../../cli/base-command.js'
import {ageFlag, textFlag} from '../../../cli/flags.js'
import {guestActionFlags, isSelection, selectGuests} from '../../../cli/guest/action-command.js'
import type {FlagValues} from '../../../cli/list-command.js'
import {changeSnapshots, type SnapshotOutput} from '../../../cli/snapshot/change.js'
import {announceIfConfirmed, confirmDeletion, deletedText, deletionText} from '../../../cli/snapshot/deletion.js'
import {keepFlags, retentionOf} from '../../../cli/storage/keep-flags.js'
import type {Question} from '../../../cli/terminal/questions.js'
import {keepsAll} from '../../../domain/backup/retention.js'
import {guestLabel, type Guest} from '../../../domain/guest.js'
import type {PruneDecision, PruneRequest} from '../../../domain/snapshot/pruning.js'
import {isTimeZone, localZone} from '../../../domain/time/zone.js'
import {SnapshotDeleteService, type DeletedSnapshots, type SnapshotDeletion} from '../../../services/snapshot/delete.js'

/** Snapshots are deleted one after the other, so there is no single task that could be left running in the background. */
const {wait: _waits, ...pruneFlags} = guestActionFlags

type SnapshotPruneOutput = SnapshotOutput<PrunePreview, DeletedSnapshots>

export default class SnapshotPrune extends BaseCommand<SnapshotPruneOutput> {
  static override summary = 'Delete old snapshots according to a retention policy.'
  static override description = `Snapshot retention rules apply to each guest separately, and to each name pattern with {date}, such as nightly-{date} and weekly-{date}. All other names count together. The rules work like Proxmox VE backup retention. First, --keep-last keeps the N newest snapshots. After --keep-last, each other --keep rule keeps one snapshot per hour, day, week, month or year for N more periods.

Use --older-than to delete only snapshots past a certain age, with or without --keep rules.

By default, only automatic snapshots are pruned. Automatic snapshots have homelab:auto in their description; see "snapshot create --help". Use --any to prune manual snapshots too. Incomplete snapshots and those of an autopilot series are never pruned.

The command always lists the snapshots before deleting them.`
  static override usage =
    '<%= command.id %> [GUEST...] [-l key=value...] [--all] [--keep-last N...] [--older-than 30d] [-n] [-y]'
  static override examples = [
    '<%= config.bin %> <%= command.id %> --all --keep-last 3 --keep-daily 7 --keep-weekly 4 --dry-run',
    '<%= config.bin %> <%= command.id %> -l tag=lab --older-than 30d --yes',
    '<%= config.bin %> <%= command.id %> web --keep keep-daily=7,keep-monthly=3 --any',
  ]
  static override strict = false
  static override args = {name: Args.string({description: 'Names or VMIDs of the guests.', required: false})}
  static override flags = {
    ...pruneFlags,
    ...keepFlags,
    'older-than': ageFlag({
      description: 'Delete only snapshots older than this duration, e.g. 30d.',
      helpGroup: 'KEEP',
    }),
    any: Flags.boolean({description: 'Prune manual snapshots as well as automatic ones.'}),
    'time-zone': textFlag(
      "Time zone that determines when each hour, day and week of the retention rules begins. Default: the node's time zone.",
      'ZONE',
      'KEEP',
    ),
  }

  async run(): Promise<SnapshotPruneOutput> {
    const {argv, flags} = await this.parse(SnapshotPrune)
    const guests = await selectGuests(this, undefined, argv as string[], flags)
    const request = this.requestFrom(flags)
    const zones = {timeZone: flags['time-zone'], fallbackZone: localZone()}
    const service = await this.use(SnapshotDeleteService)
    return changeSnapshots<PrunePreview, DeletedSnapshots>(this, flags, {
      verb: 'prune the snapshots of',
      past: 'cleared',
      targets: guests,
      several: isSelection(flags) || argv.length > 1,
      plan: async (guest) => {
        const pruned = await service.planPruning(guest, request, zones)
        return pruned.map((plan) => ({
          ...plan,
          preview: {...plan.preview, decisions: plan.preview.decisions.map(decisionRow)},
        }))
      },
      review: async (plans) => {
        const decisions = plans.flatMap(({plan}) => (plan.isOk() ? plan.value.preview.decisions : []))
        if (decisions.some(({mark}) => mark === 'foreign')) {
          this.note('manual snapshots are skipped; to prune them too, add --any')
        }

        announceIfConfirmed(this, plans, flags)
      },
      question: (plans) => confirmDeletion(this, plans, flags),
      planned: plannedText,
      done: deletedText,
    })
  }

  protected override async questions({argv, flags}: Typed): Promise<readonly Question[]> {
    return argv.length > 0 || isSelection(flags) ? [] : [{key: 'name', ask: 'Which guest?'}]
  }

  private requestFrom(flags: FlagValues<typeof SnapshotPrune.flags>): PruneRequest {
    const {any, 'older-than': olderThanMs, 'time-zone': zone} = flags
    if (zone !== undefined && !isTimeZone(zone)) {
      this.fail('usage', `--time-zone: "${zone}" is not a known time zone`, {
        hint: 'Use a name such as Europe/Berlin or UTC',
      })
    }

    const keep = retentionOf(flags)
    if (keep === undefined && olderThanMs === undefined) {
      this.fail('usage', 'missing retention policy', {
        hint: 'Add --older-than, or a rule such as --keep-last or --keep-daily',
      })
    }

    const rules = keep === undefined ? undefined : this.unwrap(keep)
    if (rules !== undefined && keepsAll(rules)) {
      this.note('rules without a number above 0 keep everything, as in Proxmox VE')
    }

    return {
      any,
      ...(rules !== undefined && {keep: rules}),
      ...(olderThanMs !== undefined && {olderThanMs}),
    }
  }
}

type DecisionRow = ReturnType<typeof decisionRow>

interface PrunePreview extends SnapshotDeletion {
  readonly decisions: readonly DecisionRow[]
}

function decisionRow({by, mark, snapshot: {createdAt, name}}: PruneDecision) {
  return {snapshot: name, ...(createdAt !== undefined && {createdAt}), mark, ...(by !== undefined && {by})}
}

function plannedText(preview: PrunePreview, guest: Guest): string {
  const {decisions} = preview
  const kept = decisions.length === 0 ? [] : [`${guestLabel(guest)} keeps ${keptText(decisions)}`]
  return [deletionText(preview, guest), ...kept].join('\n')
}

/** Returns the kept snapshots with their rules, e.g. `nightly-1 (keep-last), nightly-2 (keep-daily), by-hand`, or `none`. */
function keptText(decisions: readonly DecisionRow[]): string {
  const names = decisions
    .filter(({mark}) => mark !== 'remove')
    .map(({by, mark, snapshot}) => {
      const why = mark === 'keep' ? by : mark
      return why === undefined ? snapshot : `${snapshot} (${why})`
    })
  return names.length === 0 ? 'none' : names.join(', ')
}
