import {Args} from '@oclif/core'
import {guestLabel, type Guest} from '../../domain/guest.js'
import type {DeletedSnapshots, SnapshotDeletion} from '../../services/snapshot/delete.js'
import {confirm} from '../change.js'
import {type GuestActionFlags, type GuestPlan} from '../guest/action-command.js'
import {SnapshotActionCommand} from './action-command.js'

export const guestsAndSnapshot = {
  name: Args.string({description: 'Guest name or VMID, followed by the snapshot name.', required: false}),
}

/** Base of commands that delete snapshots. */
export abstract class SnapshotRemovalCommand<
  Flags extends GuestActionFlags,
  Preview extends SnapshotDeletion,
> extends SnapshotActionCommand<Flags, DeletedSnapshots, Preview> {
  static override args = guestsAndSnapshot

  protected readonly past = 'cleared'
  protected override readonly ask = 'always'

  protected override planned(guest: Guest, preview: Preview): string {
    return preview.delete.length === 0
      ? `${guestLabel(guest)}: nothing to delete`
      : preview.delete.map((name) => `would delete snapshot ${name} of ${guestLabel(guest)}`).join('\n')
  }

  protected override async question(
    plans: readonly GuestPlan<Preview, DeletedSnapshots>[],
    flags: Flags,
  ): Promise<void> {
    for (const plan of plans) this.announce(plan)
    const affected = plans.filter(({plan}) => plan.isOk() && plan.value.changes)
    const names = affected.flatMap(({plan}) => (plan.isOk() ? plan.value.preview.delete : []))
    const [first] = affected
    const whose = affected.length === 1 && first !== undefined ? guestLabel(first.target) : `${affected.length} guests`
    const what = names.length === 1 ? 'this snapshot' : `these ${names.length} snapshots`
    await confirm(this, `Delete ${what} of ${whose}? This cannot be undone.`, flags)
  }

  /** Always prints what will be deleted, even with `--yes`. */
  protected override async review(plans: readonly GuestPlan<Preview, DeletedSnapshots>[], flags: Flags): Promise<void> {
    if (flags.yes && !flags['dry-run'] && flags['print-native'] !== true) for (const plan of plans) this.announce(plan)
  }

  private announce({text}: GuestPlan<Preview, DeletedSnapshots>): void {
    for (const line of text.split('\n')) this.note(`  ${line}`)
  }

  protected override sentence(changed: DeletedSnapshots): string {
    if (changed.upid !== undefined) return changed.upid
    const {deleted, task} = changed
    const warned = task?.outcome === 'warnings' ? ` with warnings (${task.exitStatus})` : ''
    return `${guestLabel(changed)}: ${deleted.length === 0 ? 'nothing to delete' : `deleted ${deleted.join(', ')}${warned}`}`
  }
}
