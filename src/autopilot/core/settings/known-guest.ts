import {Result} from 'neverthrow'
import {compact} from '../../../domain/compact.js'
import {defined} from '../../../domain/defined.js'
import {dictionary} from '../../../domain/dictionary.js'
import type {Failure} from '../../../domain/failure.js'
import {findGuestsByName, guestLabel, commandTopic, type Guest} from '../../../domain/guest.js'
import {parseSelector, poolsInSelectors} from '../../../domain/guest/choose.js'
import {isNameUnknown} from '../../../domain/guest/nameless.js'
import {prose} from '../../../domain/text/advice.js'

/** The guest properties that selectors such as `tag=test` can match. */
export interface SelectedGuest extends Pick<
  Guest,
  'name' | 'node' | 'pool' | 'status' | 'tags' | 'template' | 'type' | 'vmid'
> {
  /** The hidden pools that `except` asks about, and that this guest may be in. They can include `ANY_POOL`. */
  readonly hiddenPools?: readonly string[]
}

/** A guest that the autopilot manages as a service because the config file has `guests: all`. */
export interface KnownGuest extends SelectedGuest {
  /** Name of the service. It stays the same when the guest is renamed, because its backups are stored under this name. */
  readonly service: string
  /**
   * The service name that the user gave this guest in the config file, as of the last cluster scan. It overrides the
   * generated name.
   */
  readonly listedAs?: string
  /**
   * An ID that identifies the guest across renames. Empty if the guest has none, and absent if it has not been read
   * yet.
   */
  readonly identity?: string
  /**
   * True once the guest has been seen running. A guest that never ran is probably stopped on purpose, so it is not
   * monitored.
   */
  readonly hasRun: boolean
  /** True if the guest was deleted. Its backups are kept. */
  readonly isGone: boolean
  /**
   * Set on a deleted guest that the user has removed. It is no service, but keeps its service name reserved, so that a
   * new guest cannot continue and prune its copies.
   */
  readonly isForgotten?: true
}

/** A service that is listed in the config file. */
export interface ListedService {
  readonly name: string
  readonly storedAs?: string
  readonly type: string
  readonly vmid?: number
}

const TYPES = dictionary<string>({vm: 'qemu', lxc: 'lxc'})

/** True if a service in the config file selects this guest, by its VMID or else by its name. */
export function isListedAs({name, type, vmid}: ListedService, guest: Pick<Guest, 'name' | 'type' | 'vmid'>): boolean {
  if (TYPES[type] !== guest.type) return false
  return vmid === undefined ? findGuestsByName([guest], name).length > 0 : vmid === guest.vmid
}

/** A guest whose service name might not be assigned yet. */
type Candidate = Omit<KnownGuest, 'service'> & {readonly service?: string}

/**
 * Maps the name of each service in the config file to its guest. If several guests have the same name, the service
 * keeps the one it had before, so that another cannot silently replace it. Services with no clear match are omitted.
 */
export function listedGuests<G extends Candidate>(
  guests: readonly G[],
  listed: readonly ListedService[],
): ReadonlyMap<string, G> {
  const existing = guests.filter(({isGone}) => !isGone)
  const found = new Map<string, G>()
  const byVmidFirst = [...listed].sort((a, b) => Number(a.vmid === undefined) - Number(b.vmid === undefined))
  for (const service of byVmidFirst) {
    const taken = new Set(service.vmid === undefined ? found.values() : [])
    const free = existing.filter((guest) => guest.type === TYPES[service.type] && !taken.has(guest))
    const matches = free.filter((guest) => isListedAs(service, guest))
    const renamed = service.vmid === undefined ? free.filter((guest) => guest.service === service.name) : []
    const guest =
      matches.length <= 1
        ? (matches[0] ?? renamed[0])
        : (matches.find((match) => match.listedAs === service.name) ?? renamed.find((own) => matches.includes(own)))
    if (guest !== undefined) found.set(service.name, guest)
  }

  return found
}

/** Returns the guest of a service. Undefined if it was deleted, or if `guests: all` does not know it. */
export function livingGuest(guests: readonly KnownGuest[], name: string): KnownGuest | undefined {
  return guests.find(({isGone, listedAs, service}) => !isGone && (listedAs ?? service) === name)
}

/** If a service is a deleted guest whose name another guest has now, adds that guest to the hint of its failure. */
export function withNamesake(failed: Failure, guests: readonly KnownGuest[], service: string): Failure {
  const deleted = guests.find((guest) => guest.isGone && !guest.isForgotten && guest.service === service)
  if (deleted?.name === undefined || livingGuest(guests, service) !== undefined) return failed

  const living = guests.find(({isGone, name}) => !isGone && name === deleted.name)
  if (living === undefined) return failed

  const note = `The service ${service} is a deleted guest. For ${guestLabel(living)}, use the name ${living.listedAs ?? living.service}`
  return {...failed, hint: failed.hint === undefined ? note : prose`${note}. ${failed.hint}`}
}

/**
 * Parses the `except` list of the config file into a function that matches the excluded guests. A selector about a
 * guest's hidden pool does not exclude it. Fails with `usage` if a selector is invalid.
 * @param texts names, VMIDs, or selectors such as `tag=test`
 */
export function parseExcept(texts: readonly string[]): Result<(guest: SelectedGuest) => boolean, Failure> {
  const selectors = texts.filter((text) => /[=~]/.test(text)).map(parseExceptSelector)
  return Result.combine(selectors).map(
    (matchers) => (guest) =>
      texts.some((text) => findGuestsByName([guest], text).length > 0) || matchers.some((matches) => matches(guest)),
  )
}

function parseExceptSelector(text: string): Result<(guest: SelectedGuest) => boolean, Failure> {
  const pools = poolsInSelectors([text])
  const isDecided = ({hiddenPools = []}: SelectedGuest): boolean => !pools.some((pool) => hiddenPools.includes(pool))
  return parseSelector([text]).map((matches) => (guest) => isDecided(guest) && matches(guest))
}

/** Converts a name to a valid service name by replacing invalid characters. Returns `otherwise` if nothing remains. */
export function validName(name: string, otherwise: string): string {
  return name.replaceAll(/[^\w.-]+/g, '-').replace(/^[^A-Za-z0-9]+/, '') || otherwise
}

/** A guest that currently exists in the cluster. */
export type SeenGuest = Omit<KnownGuest, 'hasRun' | 'isForgotten' | 'isGone' | 'listedAs' | 'service'>

/**
 * Merges the cluster's current guests, except templates, into the stored guest list. Each guest gets a unique service
 * name, which it keeps if it is renamed. A new guest that reuses a VMID becomes a new service.
 * @param isDeleted tells whether a missing guest was deleted, rather than hidden by permissions
 */
export function nextGuests(
  before: readonly KnownGuest[],
  seen: readonly SeenGuest[],
  listed: readonly ListedService[],
  isDeleted: (vmid: number) => boolean,
): KnownGuest[] {
  const replaced = new Set<KnownGuest>()
  const present = seen
    .filter(({template}) => !template)
    .map((guest): Candidate => {
      const known = entryOf(guest, before)
      if (known !== undefined) replaced.add(known)
      if (known !== undefined && isNameUnknown(guest)) return known
      return {
        ...defined({service: known?.service, listedAs: known?.listedAs, identity: known?.identity}),
        ...guest,
        hasRun: known?.hasRun === true || guest.status === 'running',
        isGone: false,
      }
    })
  const absent = before
    .filter((known) => !replaced.has(known))
    .map((known) => ({
      ...known,
      isGone: known.isGone || seen.some(({vmid}) => vmid === known.vmid) || isDeleted(known.vmid),
    }))
  const wasGone = new Set(before.filter(({isGone}) => isGone).map(({service}) => service))
  return withServiceNames([...absent, ...present], listed, wasGone)
}

/** Returns the stored record of a guest. Matches by its unique ID, or else by its name. */
function entryOf(guest: SeenGuest, before: readonly KnownGuest[]): KnownGuest | undefined {
  const entries = before.filter(({type, vmid}) => vmid === guest.vmid && type === guest.type)
  const current = entries.filter(({isGone}) => !isGone)
  if (isNameUnknown(guest)) return current[0]

  const identity = guest.identity ?? current.find(({name}) => name === guest.name)?.identity ?? ''
  const hasIdentity = (entry: KnownGuest): boolean => identity !== '' && entry.identity === identity
  const hasName = (entry: KnownGuest): boolean =>
    // Two guests that both lack a name are not the same guest if their unique IDs differ.
    entry.name === guest.name && (guest.name !== undefined || identity === '' || !entry.identity)
  return entries.find(hasIdentity) ?? current.find(hasName) ?? entries.find(hasName)
}

/**
 * Gives each guest a unique service name. A guest keeps its current one, unless the config file assigns it to another
 * guest.
 * @param wasGone the service names of guests that were already recorded as deleted
 */
function withServiceNames(
  guests: readonly Candidate[],
  listed: readonly ListedService[],
  wasGone: ReadonlySet<string>,
): KnownGuest[] {
  const owners = listedGuests(guests, listed)
  const mayKeep = (guest: Candidate, service: string): boolean => {
    const other = listed.find(({name}) => name === service)
    if (other === undefined || guest.isGone || owners.get(service) === guest) return true
    // The config file may use this guest's name for a non-guest service, such as a folder. Keep the duplicate name, so
    // that config validation reports it.
    return TYPES[other.type] === undefined && !wasGone.has(service)
  }

  const listedNames = listed.flatMap(({name, storedAs = name}) => [name, storedAs])
  const taken = new Set([...compact(guests.map(({service}) => service)), ...listedNames])
  const named = guests.map((guest): KnownGuest => {
    const {listedAs: _, ...rest} = guest
    const listedAs = listed.find(({name}) => owners.get(name) === guest)?.name
    const kept = guest.service !== undefined && mayKeep(guest, guest.service) ? guest.service : undefined
    const service = kept ?? listedAs ?? newServiceName(guest, taken)
    taken.add(service)
    return {...rest, ...defined({listedAs}), service}
  })
  // If a new guest has taken over the service name of a deleted guest, drop the deleted guest's record. The new guest
  // then inherits the service's backups.
  const inUse = new Set(named.filter(({isGone}) => !isGone).map(({service}) => service))
  return named.filter(({isGone, service}) => !isGone || !inUse.has(service))
}

/** Returns an unused service name for a guest: `web`, `web-101` if that is taken, or `vm-101` for a VM without a name. */
export function newServiceName(
  {name, type, vmid}: Pick<Guest, 'name' | 'type' | 'vmid'>,
  taken: ReadonlySet<string>,
): string {
  const plain = name === undefined ? commandTopic(type) : validName(name, type)
  let unique = name === undefined || taken.has(plain) ? `${plain}-${vmid}` : plain
  for (let count = 2; taken.has(unique); count++) unique = `${plain}-${vmid}-${count}`
  return unique
}
