import {ok, type Result} from 'neverthrow'
import type {Failure} from '../../domain/failure.js'
import {guestsCalled, type Guest} from '../../domain/guest.js'
import {parseSelector} from '../../domain/guest/choose.js'
import type {VmidSpan} from '../../domain/guest/vmid.js'

/** What selectors need to know of a guest. */
export type SelectedGuest = Pick<Guest, 'name' | 'node' | 'pool' | 'status' | 'tags' | 'template' | 'type' | 'vmid'>

/** A guest that is a service because the autopilot file has `guests: all`. */
export interface KnownGuest extends SelectedGuest {
  /** Name of the service. It stays the same when the guest is renamed, because its backups are stored under this name. */
  readonly service: string
  /** What only this guest has, whatever its name is; empty if there is nothing like that, absent if it was not read yet. */
  readonly identity?: string
  /** True once the guest was seen running. Others are probably stopped on purpose, so they are not monitored. */
  readonly hasRun: boolean
  /** True if the guest was deleted. Its backups are kept. */
  readonly isGone: boolean
}

/** A service in the autopilot file. */
export interface ListedService {
  readonly name: string
  readonly type: string
  readonly vmid?: number
}

/** Tag of all guests that were restored for a test. */
export const TEST_TAG = 'homelab-test'
const TEST_PREFIX = 'test-'

/** Returns a valid name for a test guest. Names of services may contain characters that names of guests cannot. */
export function testGuestName(service: string): string {
  return `${TEST_PREFIX}${service.replaceAll(/[^A-Za-z\d]+/g, '-')}`.slice(0, 63).replace(/-+$/, '')
}

/** True for a guest that is there only for a test. It gets its tags when its restore has finished. */
export function isTestGuest(
  {name = '', tags, vmid}: Pick<Guest, 'name' | 'tags' | 'vmid'>,
  {first, last}: VmidSpan,
): boolean {
  return vmid >= first && vmid <= last && (tags.includes(TEST_TAG) || name.startsWith(TEST_PREFIX))
}

const TYPES: Readonly<Record<string, string>> = {vm: 'qemu', lxc: 'lxc'}

/** True if a service in the autopilot file is this guest. */
export function isListedAs(
  {name, type, vmid}: ListedService,
  guest: Pick<KnownGuest, 'name' | 'type' | 'vmid'> & {readonly service?: string},
): boolean {
  if (TYPES[type] !== guest.type) return false
  return vmid === undefined ? name === guest.name || name === guest.service : vmid === guest.vmid
}

/**
 * Parses the guests to leave out.
 * @param texts names, VMIDs, or selectors such as `tag=test`
 */
export function parseExcept(texts: readonly string[]): Result<(guest: SelectedGuest) => boolean, Failure> {
  const selectors = texts.filter((text) => /[=~]/.test(text))
  const isSelected = selectors.length === 0 ? ok(() => false) : parseSelector(selectors)
  return isSelected.map(
    (matches) => (guest) => texts.some((text) => guestsCalled([guest], text).length > 0) || matches(guest),
  )
}

/** Returns a valid name for a service. */
export function validName(name: string, otherwise: string): string {
  return name.replaceAll(/[^\w.-]+/g, '-').replace(/^[^A-Za-z0-9]+/, '') || otherwise
}

/** A guest that the cluster has now. */
export type SeenGuest = Omit<KnownGuest, 'hasRun' | 'isGone' | 'service'>

/**
 * Compares the known guests with those of the cluster. A renamed guest keeps its service, and a guest with the VMID of a deleted
 * one gets its own.
 * @param isDeleted true if a VMID is free; guests that are only invisible are kept
 */
export function nextGuests(
  before: readonly KnownGuest[],
  seen: readonly SeenGuest[],
  listed: readonly ListedService[],
  isDeleted: (vmid: number) => boolean,
): KnownGuest[] {
  const next = new Map<string, KnownGuest>()
  const newest = [...before].sort((a, b) => Number(a.isGone) - Number(b.isGone))
  const found = seen
    // While a node is off, the names of its guests are not known.
    .filter(({name, template}) => name !== undefined && !template)
    .map((guest) => {
      const same = newest.find((one) => isSame(one, guest))
      return {guest, same, name: listed.find((service) => isListedAs(service, guest))?.name ?? same?.service}
    })
  const kept = new Set(found.flatMap(({name, same}) => (same?.service === name ? same : [])))
  for (const one of before) {
    if (kept.has(one)) continue
    const now = seen.find(({vmid}) => vmid === one.vmid)
    const isGone = one.isGone || (now === undefined ? isDeleted(one.vmid) : now.name !== undefined)
    next.set(one.service, {...one, isGone})
  }

  const taken = new Set([...before.map(({service}) => service), ...listed.map(({name}) => name)])
  for (const {guest, name, same} of found) {
    const service = name ?? newName(guest, taken)
    taken.add(service)
    const hasRun = same?.hasRun === true || guest.status === 'running'
    next.set(service, {...same, ...guest, service, hasRun, isGone: false})
  }

  return [...next.values()]
}

/** True if it is the same guest. With another name, only its identity can tell. */
function isSame({identity, name, type, vmid}: KnownGuest, guest: SeenGuest): boolean {
  const isKnown = identity !== undefined && identity !== ''
  return vmid === guest.vmid && type === guest.type && (name === guest.name || (isKnown && identity === guest.identity))
}

function newName({name = '', type, vmid}: SeenGuest, taken: ReadonlySet<string>): string {
  const plain = validName(name, type)
  let unique = taken.has(plain) ? `${plain}-${vmid}` : plain
  for (let count = 2; taken.has(unique); count++) unique = `${plain}-${vmid}-${count}`
  return unique
}
