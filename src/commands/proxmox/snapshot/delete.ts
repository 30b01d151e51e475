import {Flags} from '@oclif/core'
import {BaseCommand} from '../../../cli/base-command.js'
import {ifExistsFlag, nativeFlag, textFlag} from '../../../cli/flags.js'
import {guestActionFlags, isSelection, selectGuests} from '../../../cli/guest/action-command.js'
import {changeSnapshots, guestsAndSnapshot, type SnapshotOutput} from '../../../cli/snapshot/change.js'
import {announceIfConfirmed, confirmDeletion, deletedText, deletionText} from '../../../cli/snapshot/deletion.js'
import {homelab, prose} from '../../../domain/text/advice.js'
import {AbsenceCheck} from '../../../services/lookup/absence.js'
import {SnapshotDeleteService, type DeletedSnapshots, type SnapshotDeletion} from '../../../services/snapshot/delete.js'

type SnapshotDeleteOutput = SnapshotOutput<SnapshotDeletion, DeletedSnapshots>

export default class SnapshotDelete extends BaseCommand<SnapshotDeleteOutput> {
  static override summary = 'Delete snapshots of VMs and containers.'
  static override description = `Pass a guest, followed by the snapshots to delete. For several guests, select them with -l or --all and pass only the snapshot names. Selected guests without the snapshot are skipped.

If the storage fails to delete a snapshot, the guest may stay locked. Unlock it as the error message describes, then retry with --force.`
  static override usage = '<%= command.id %> GUEST SNAPSHOT... [-l key=value...] [--all] [--force] [-y]'
  static override hiddenAliases = ['proxmox:snapshot:rm']
  static override examples = [
    '<%= config.bin %> <%= command.id %> web before-upgrade',
    '<%= config.bin %> <%= command.id %> web first second --yes',
    '<%= config.bin %> <%= command.id %> -l tag=lab before-upgrade --dry-run',
    '<%= config.bin %> <%= command.id %> --all --series hourly --if-exists',
  ]
  static override strict = false
  static override args = guestsAndSnapshot
  static override flags = {
    ...guestActionFlags,
    ...ifExistsFlag,
    ...nativeFlag,
    series: textFlag('Delete all snapshots of this autopilot series, instead of named ones.', 'NAME'),
    force: Flags.boolean({
      description: 'Remove the snapshot from the guest configuration even if the storage fails to delete its data.',
    }),
  }

  protected override readonly filteredList = 'guests'

  async run(): Promise<SnapshotDeleteOutput> {
    const {argv, flags} = await this.parse(SnapshotDelete)
    const words = argv as string[]
    const selection = isSelection(flags)
    const {series} = flags
    const guestNames = selection ? [] : words.slice(0, 1)
    const snapshots = words.slice(guestNames.length)
    if (series !== undefined && snapshots.length > 0) {
      this.fail('usage', `cannot combine --series with the snapshot name "${snapshots[0]}"`, {
        hint: 'Name one guest, or select guests with -l or --all',
      })
    }

    if (series === undefined && snapshots.length === 0) {
      this.fail('usage', 'missing snapshot name', {hint: 'Write: snapshot delete GUEST SNAPSHOT...'})
    }

    const service = await this.use(SnapshotDeleteService)
    const [guestName] = guestNames
    if (guestName !== undefined) await this.unwrap(service.checkNames(guestName, snapshots))

    // The snapshots of a deleted guest are gone too, so `--if-exists` accepts a missing guest.
    const finder = await this.use(AbsenceCheck)
    const guests =
      flags['if-exists'] && guestName !== undefined
        ? [await this.unwrap(finder.find(undefined, guestName, this.waitOptions(flags)))]
        : await selectGuests(this, undefined, guestNames, flags)
    if (selection) await this.unwrap(service.checkSelection(guests, snapshots))
    if (!flags.wait && snapshots.length !== 1) {
      this.fail('usage', '--no-wait works for only one snapshot, because snapshots are deleted one at a time', {
        hint: 'Leave out --no-wait, or name one snapshot',
      })
    }

    const whenMissing = selection || flags['if-exists'] ? 'ignore' : 'fail'
    return changeSnapshots<SnapshotDeletion, DeletedSnapshots>(this, flags, {
      verb: 'delete snapshots of',
      past: 'cleared',
      targets: guests,
      several: selection,
      plan: (guest) =>
        series === undefined
          ? service.plan(guest, snapshots, {force: flags.force, whenMissing})
          : service.planSeries(guest, series, flags.force),
      review: async (plans) => {
        announceIfConfirmed(this, plans, flags)
        const foundNothing = plans.every(({plan}) => plan.isOk() && !plan.value.changes)
        if (foundNothing && (selection || series !== undefined) && !flags['if-exists']) {
          const wanted = series === undefined ? snapshots.join(' or ') : `of the series ${series}`
          this.fail('not-found', `none of these guests has a snapshot ${wanted}`, {
            hint: prose`See: ${homelab`proxmox snapshot list`}`,
            details: {reason: 'snapshot-unknown', snapshots},
          })
        }
      },
      question: (plans) => confirmDeletion(this, plans, flags),
      planned: deletionText,
      done: deletedText,
    })
  }
}
