import {parsePropertyString} from '../../domain/text/property-string.js'
import {isTemplate} from '../guest/guests.js'
import {isHaManaged} from '../guest/ha-request.js'
import type {Call} from '../kernel/call.js'
import {permissionError} from '../kernel/pve-error.js'
import type {GuestRecord} from '../kernel/state.js'

/** Order of guests without a startup order, which come last. */
const LAST = Number.POSITIVE_INFINITY

/** The guest's startup order, and its delays after the start and for the shutdown, in seconds. */
export function startup({config}: GuestRecord): {readonly order: number; readonly up?: number; readonly down?: number} {
  const parts = parsePropertyString(String(config['startup'] ?? ''), {defaultKey: 'order'})
  const number = (key: string): number | undefined => {
    const text = parts.get(key)
    return text === undefined || text === '' ? undefined : Number(text)
  }

  const [up, down] = [number('up'), number('down')]
  return {order: number('order') ?? LAST, ...(up !== undefined && {up}), ...(down !== undefined && {down})}
}

/** The guests in a request, or all, in groups that are started one after another. */
export function guestGroups(
  call: Call,
  node: string | undefined,
  wanted: (guest: GuestRecord) => boolean = () => true,
): readonly (readonly GuestRecord[])[] {
  const named = new Set(call.list('vms').map(Number))
  const groups = new Map<number, GuestRecord[]>()
  for (const guest of call.world.store.of('guests').values()) {
    if (node !== undefined && guest.node !== node) continue
    if (named.size > 0 && !named.has(guest.vmid)) continue
    if (isTemplate(guest) || !wanted(guest)) continue

    const {order} = startup(guest)
    groups.set(order, [...(groups.get(order) ?? []), guest])
  }

  return [...groups].sort(([a], [b]) => a - b).map(([, guests]) => guests.sort((a, b) => a.vmid - b.vmid))
}

/** True if a guest starts at boot. HA starts its own guests itself. */
export function startsWithNode(call: Call, guest: GuestRecord): boolean {
  return Number(guest.config['onboot'] ?? 0) === 1 && !isHaManaged(call, guest.type, guest.vmid)
}

/** Checks the caller's privilege on all guests, or on each guest in the request. */
export function checkBulkAccess(call: Call, privilege: string): void {
  if (call.has('/', privilege)) return

  const named = call.list('vms')
  if (named.length === 0) permissionError(`/, ${privilege}`)

  for (const vmid of named) call.check(`/vms/${vmid}`, privilege)
}
