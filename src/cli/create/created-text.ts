import {guestLabel} from '../../domain/guest.js'
import type {GuestSource} from '../../services/create/kind.js'
import type {PlacementReport} from '../../services/create/placement.js'
import type {CreatedGuest, GuestPreview} from '../../services/create/report.js'
import type {ExistingGuest} from '../../services/create/existing.js'
import type {GuestChange} from '../../services/lookup/guests.js'
import {metConditions} from '../guest/wait-for-flag.js'

/** The first line says why the node was chosen and others were excluded. Further lines name the chosen storages. */
export function placementLines({node, reason, rejected, storages = []}: PlacementReport): string[] {
  const others = rejected.map((other) => `${other.node}: ${other.reason}`).join('; ')
  const known = others === '' || reason.includes(others)
  return [
    `on ${node}: ${reason}${known ? '' : ` (not ${others})`}`,
    ...storages.map(
      ({alternatives, flag, storage}) => `using ${storage} (or choose ${alternatives.join(' or ')} with ${flag})`,
    ),
  ]
}

function sourceText(source: GuestSource): string {
  if (source.kind === 'empty') return 'with an empty disk'
  return `from ${source.kind === 'template' ? (source.name ?? source.vmid) : source.volume}`
}

/** @param seconds the duration of all steps, not only of the task that created the guest */
export function createdText(guest: CreatedGuest | ExistingGuest, seconds: number): string {
  if (!('source' in guest)) {
    if (guest.resumed === true) {
      const running = guest.status === 'running' ? ' and running' : ''
      return `${guestLabel(guest)} on ${guest.node} was unfinished, and is now complete${running}`
    }

    const met = metConditions(guest.conditions ?? [])
    return `${existingText(guest)}${guest.changed ? ' and was started' : ''}${met === '' ? '' : `; ${met}`}`
  }

  const {node, source, status, task, upid} = guest
  if (task === undefined) return upid ?? ''
  const running = status === 'running' ? ' and started' : ''
  return `${guestLabel(guest)} on ${node} created ${sourceText(source)}${running} in ${seconds}s`
}

export function previewText(plan: ExistingGuest | GuestPreview): string {
  if ('resumed' in plan) return `${guestLabel(plan)} on ${plan.node} is unfinished, would complete it`
  if (!('source' in plan)) return `${existingText(plan)}${plan.changed ? ', would start it' : ''}`
  return [
    `${guestLabel(plan)}:`,
    ...placementLines(plan.placement),
    ...plan.steps,
    ...(plan.notes ?? []),
    ...(plan.source.kind === 'template'
      ? []
      : Object.entries(plan.parameters).map(([key, value]) => `  ${key}: ${String(value)}`)),
  ].join('\n')
}

function existingText(guest: GuestChange): string {
  return `${guestLabel(guest)} on ${guest.node} already exists`
}
