import {guestLabel, type Guest} from '../../domain/guest.js'
import {mapText, prose} from '../../domain/text/advice.js'
import type {DeletedSnapshots, SnapshotDeletion} from '../../services/snapshot/delete.js'
import type {BaseCommand} from '../base-command.js'
import {confirm, type ChangeFlags} from '../change.js'
import type {GuestPlan} from '../guest/action-command.js'

type DeletionPlans = readonly GuestPlan<SnapshotDeletion, DeletedSnapshots>[]

/** Lists the snapshots to delete, and ends the command unless the user agrees. */
export async function confirmDeletion(command: BaseCommand, plans: DeletionPlans, flags: ChangeFlags): Promise<void> {
  for (const {text} of plans) command.note(prose`  ${mapText(text, (part) => part.replaceAll('\n', '\n  '))}`)

  const affected = plans.filter(({plan}) => plan.isOk() && plan.value.changes)
  const names = affected.flatMap(({plan}) => (plan.isOk() ? plan.value.preview.delete : []))
  const [first] = affected
  const whose = affected.length === 1 && first !== undefined ? guestLabel(first.target) : `${affected.length} guests`
  const what = names.length === 1 ? 'this snapshot' : `these ${names.length} snapshots`
  await confirm(command, `Delete ${what} of ${whose}? This cannot be undone.`, flags)
}

/** Lists the snapshots to delete if `--yes` skips the question that would list them. */
export function announceIfConfirmed(command: BaseCommand, plans: DeletionPlans, flags: ChangeFlags): void {
  if (flags.yes !== true || flags['dry-run'] === true || flags['print-native'] === true) return

  for (const {plan, target} of plans) {
    const names = plan.isOk() ? plan.value.preview.delete : []
    for (const name of names) command.note(`deleting snapshot ${name} of ${guestLabel(target)}`)
  }
}

/** Describes a planned deletion, with one line for each snapshot. */
export function deletionText(preview: SnapshotDeletion, guest: Guest): string {
  return preview.delete.length === 0
    ? `${guestLabel(guest)}: nothing to delete`
    : preview.delete.map((name) => `would delete snapshot ${name} of ${guestLabel(guest)}`).join('\n')
}

/** Describes a finished deletion. With `--no-wait`, returns the task ID. */
export function deletedText(changed: DeletedSnapshots): string {
  if (changed.upid !== undefined) return changed.upid

  const {deleted, task} = changed
  const warned = task?.outcome === 'warnings' ? ` with warnings (${task.exitStatus})` : ''
  return `${guestLabel(changed)}: ${deleted.length === 0 ? 'nothing to delete' : `deleted ${deleted.join(', ')}${warned}`}`
}
