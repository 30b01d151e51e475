import {
  listedGuests,
  parseExcept,
  type KnownGuest,
  type ListedService,
  type SelectedGuest,
} from '../core/settings/known-guest.js'
import type {ServiceSettings} from '../core/settings/settings.js'
import type {RawCommon, RawService} from './schema.js'

/**
 * Splits the cluster's guests into two groups. `listed` has the guests with their own entry in the config file, by
 * service name. `unlisted` has those that only the setting `guests: all` selects, including deleted ones
 * that the user has not removed.
 */
export function guestServices(
  known: readonly KnownGuest[],
  services: readonly ListedService[],
  {except, guests}: Pick<RawCommon, 'except' | 'guests'>,
): {readonly listed: ReadonlyMap<string, KnownGuest>; readonly unlisted: readonly KnownGuest[]} {
  if (guests === undefined) return {listed: new Map(), unlisted: []}

  const isLeftOut = exceptMatcher(except)
  const listed = listedGuests(known, services)
  const covered = new Set(listed.values())
  const isCovered = (guest: KnownGuest): boolean =>
    guest.isGone ? services.some(({name}) => name === guest.service) : covered.has(guest)
  return {listed, unlisted: known.filter((guest) => !guest.isForgotten && !isLeftOut(guest) && !isCovered(guest))}
}

export function exceptMatcher(except: RawCommon['except'] = []): (guest: SelectedGuest) => boolean {
  return parseExcept(except.map(String)).unwrapOr(() => false)
}

/**
 * Returns a warning for each name or VMID in the config file's `except` list that matches no guest, because it may be a
 * typo.
 */
export function unusedExcept(known: readonly KnownGuest[], {except = []}: Pick<RawCommon, 'except'>): string[] {
  const isUsed = (text: string): boolean => known.some((guest) => parseExcept([text]).unwrapOr(() => true)(guest))
  return except
    .map(String)
    .filter((text) => !/[=~]/.test(text) && !isUsed(text))
    .map((text) => `the "except" setting lists ${text}, but no guest has that name or VMID`)
}

/**
 * Returns the default service entry for a guest that is not listed in the config file, but is covered by `guests: all`.
 */
export function serviceFor({hasRun, isGone, service, type, vmid}: KnownGuest): RawService {
  return {
    name: service,
    type: type === 'qemu' ? 'vm' : 'lxc',
    vmid,
    ...(isGone && {backup: false, restore_testing: {enabled: false}}),
    ...((isGone || !hasRun) && {health_checks: []}),
  }
}

/**
 * Returns what has happened to a service's guest in the cluster: its new name if it was renamed, or a flag if it was
 * deleted.
 */
export function guestOverrides(
  name: string,
  guests: readonly KnownGuest[],
): Pick<ServiceSettings, 'guestName' | 'isGone'> | undefined {
  const guest = guests.find(({service}) => service === name)
  if (guest === undefined) return undefined
  if (guest.isGone) return {isGone: true}
  return guest.name === undefined || guest.name === name ? undefined : {guestName: guest.name}
}
