import {guestLabel} from '../../domain/guest.js'
import type {ExistingGuest} from '../../services/create/existing.js'
import type {GuestSource} from '../../services/create/kind.js'
import type {PlacementReport} from '../../services/create/placement.js'
import type {CreatedGuest} from '../../services/create/report.js'
import type {GuestChange} from '../../services/lookup/guests.js'
import {startDetails} from '../guest/wait-for-flag.js'

/** The first line says why the node was chosen and others were excluded. Further lines name the chosen storages. */
export function placementLines(placement: PlacementReport): string[] {
  const {node, reason, rejected} = placement
  const others = rejected.map((other) => `${other.node}: ${other.reason}`).join('; ')
  const known = others === '' || reason.includes(others)
  return [`on ${node}: ${reason}${known ? '' : ` (not ${others})`}`, ...storageChoiceLines(placement)]
}

/** Names the storages that were chosen for the user, and their alternatives. */
export function storageChoiceLines({storages = []}: PlacementReport): string[] {
  return storages.map(
    ({alternatives, flag, storage}) => `using ${storage} (or choose ${alternatives.join(' or ')} with ${flag})`,
  )
}

/** Says what a guest is created from, e.g. `from ubuntu-22.04`. */
export function sourceText(source: GuestSource): string {
  if (source.kind === 'empty') return 'with an empty disk'
  return `from ${source.kind === 'template' ? (source.name ?? source.vmid) : source.volume}`
}

/** @param seconds the duration of all steps, not only of the task that created the guest */
export function createdText(guest: CreatedGuest | ExistingGuest, seconds: number): string {
  if (!('source' in guest)) {
    if (guest.resumed === true) {
      const running = guest.status === 'running' ? ' and running' : ''
      return `${guestLabel(guest)} on ${guest.node} was unfinished, and is now complete${running}${startDetails({...guest, conditions: []})}`
    }

    return `${existingText(guest)}${guest.changed ? ' and was started' : ''}${startDetails(guest)}`
  }

  const {node, source, status, upid} = guest
  if (upid !== undefined) return upid

  const running = status === 'running' ? ' and started' : ''
  return `${guestLabel(guest)} on ${node} created ${sourceText(source)}${running} in ${seconds}s${startDetails(guest)}`
}

/** Describes what `--if-not-exists` would do with a guest that exists. */
export function existingPreviewText(plan: ExistingGuest): string {
  if ('resumed' in plan) return `${guestLabel(plan)} on ${plan.node} is unfinished, would complete it`
  return `${existingText(plan)}${plan.changed ? ', would start it' : ''}`
}

function existingText(guest: GuestChange): string {
  return `${guestLabel(guest)} on ${guest.node} already exists`
}
