import {ok, type Result} from 'neverthrow'
import type {FailureDetails} from '../failure-details.js'
import {fail, type Failure} from '../failure.js'
import {guestLabel, guestNoun, type Guest, type GuestType} from '../guest.js'
import {homelab, prose} from '../text/advice.js'
import {naturalOrder} from '../text/natural-order.js'
import {closest} from '../text/suggest.js'
import type {ZonedTime} from '../time/zone.js'

/** A snapshot of a guest. */
export interface Snapshot {
  readonly name: string
  /** The snapshot that this one is based on; absent for the first one. */
  readonly parent?: string
  /** ISO 8601 UTC; absent if the snapshot is incomplete. */
  readonly createdAt?: string
  /** Description without the line that marks automatic snapshots. */
  readonly description?: string
  /** True if the snapshot includes the memory of the running VM. */
  readonly ram: boolean
  /** True if the name came from a pattern, so that `snapshot prune` may delete the snapshot. */
  readonly automatic: boolean
  /** The series of rolling snapshots that has taken this one, and will delete it. */
  readonly series?: string
  /** Present if the snapshot is incomplete: creating (`prepare`) or deleting (`delete`) it was interrupted. */
  readonly snapState?: string
}

/** The snapshots of one guest, oldest first, and its present position among them. */
export interface SnapshotSet {
  readonly snapshots: readonly Snapshot[]
  /** The snapshot that the guest's current state is based on, if any. */
  readonly parent?: string
  readonly running: boolean
}

/** Proxmox VE's name for the current state in lists of snapshots; we use it too. */
export const CURRENT = 'current'

/**
 * Marks automatic snapshots with a line in their description, because Proxmox VE stores nothing else with them. The web interface
 * shows this line. If a user removes it there, `snapshot prune` no longer deletes the snapshot.
 */
const AUTOMATIC_LINE = 'homelab:auto'

/** Name of new snapshots, if the user gives none. */
export const DEFAULT_NAME_PATTERN = 'auto-{date}-{time}'
const PLACEHOLDERS = ['name', 'vmid', 'date', 'time'] as const
const MAX_NAME = 40

/** The description to send; undefined if it is empty. */
export function describeSnapshot(text: string | undefined, automatic: boolean): string | undefined {
  const lines = [...(text === undefined || text === '' ? [] : [text]), ...(automatic ? [AUTOMATIC_LINE] : [])]
  return lines.length === 0 ? undefined : lines.join('\n')
}

/** Splits a description from Proxmox VE into the user's text and the mark of automatic snapshots. */
export function readDescription(text: string | undefined): {
  readonly description?: string
  readonly automatic: boolean
} {
  const lines = (text ?? '').split('\n')
  const rest = lines.filter((line) => line.trim() !== AUTOMATIC_LINE)
  const description = rest.join('\n').trim()
  return {...(description !== '' && {description}), automatic: rest.length < lines.length}
}

/** True if a pattern gives each run another name, so that snapshots accumulate. */
export function recurs(pattern: string): boolean {
  return /\{(?:date|time)\}/.test(pattern)
}

/**
 * Returns a text that the names from one pattern with `{date}` have in common, such as `nightly-#`. Undefined for a
 * name without a date.
 */
export function datePatternOf(name: string): string | undefined {
  const hasDate = /20\d\d(?:0[1-9]|1[0-2])(?:0[1-9]|[12]\d|3[01])/.test(name)
  return hasDate ? name.replaceAll(/\d{6,}/g, '#') : undefined
}

/**
 * Builds the name of a snapshot from a pattern: `{name}` and `{vmid}` are the guest's, `{date}` is `20261121`, `{time}` `154501`.
 * Characters of the guest's name that are not allowed become `-`.
 * @returns a `usage` failure for an unknown placeholder, or a name that Proxmox VE does not accept
 */
export function snapshotName(
  pattern: string,
  guest: Pick<Guest, 'name' | 'type' | 'vmid'>,
  now: ZonedTime,
): Result<string, Failure> {
  const digits = (...parts: readonly number[]): string => parts.map((part) => String(part).padStart(2, '0')).join('')
  const values: Record<(typeof PLACEHOLDERS)[number], string> = {
    name: (guest.name ?? String(guest.vmid)).replaceAll(/[^\w-]/g, '-'),
    vmid: String(guest.vmid),
    date: digits(now.year, now.month, now.day),
    time: digits(now.hour, now.minute, now.second),
  }
  const strange = [...pattern.matchAll(/\{([^{}]*)\}/g)].find(
    ([, word]) => !(PLACEHOLDERS as readonly string[]).includes(word ?? ''),
  )
  if (strange !== undefined) {
    return fail('usage', `unknown placeholder "${strange[0]}" in "${pattern}"`, {
      hint: `The placeholders are ${PLACEHOLDERS.map((word) => `{${word}}`).join(', ')}`,
      details: {field: 'name', value: pattern},
    })
  }

  return checkSnapshotName(
    guest,
    pattern.replaceAll(/\{(\w+)\}/g, (_all, word: keyof typeof values) => values[word]),
  )
}

/** Fails with `usage` for a snapshot name that Proxmox VE does not accept (docs/proxmox/guests.md, "Snapshots"). */
function checkSnapshotName(
  {type, ...guest}: Pick<Guest, 'name' | 'type' | 'vmid'>,
  name: string,
): Result<string, Failure> {
  const details: FailureDetails = {field: 'name', value: name, vmid: guest.vmid}
  if (isReserved(type, name)) {
    return fail('usage', `a snapshot of a ${guestNoun(type)} cannot be named "${name}": the name is reserved`, {
      hint: 'Choose another name',
      details,
    })
  }

  return /^[a-z][\w-]+$/i.test(name) && name.length <= MAX_NAME
    ? ok(name)
    : fail('usage', `invalid snapshot name "${name}" for ${guestLabel({type, ...guest})}`, {
        hint: `Use 2 to ${MAX_NAME} letters, digits, _ and -, starting with a letter`,
        details,
      })
}

function isReserved(type: GuestType, name: string): boolean {
  return (type === 'qemu' ? ['current', 'pending'] : ['current', 'pending', 'vzdump']).includes(name.toLowerCase())
}

/** The snapshot with this name, or a `not-found` failure that suggests a similar name. */
export function findSnapshotByName(
  guest: Pick<Guest, 'name' | 'type' | 'vmid'>,
  {snapshots}: SnapshotSet,
  name: string,
): Result<Snapshot, Failure> {
  const found = snapshots.find((snapshot) => snapshot.name === name)
  if (found !== undefined) return ok(found)

  const near = closest(
    name,
    snapshots.map((snapshot) => snapshot.name),
  )
  return fail('not-found', `${guestLabel(guest)} has no snapshot "${name}"`, {
    hint: prose`${near === undefined ? '' : `Did you mean "${near}"? `}See: ${homelab`proxmox snapshot list ${guest.vmid}`}`,
    details: {reason: 'snapshot-unknown', vmid: guest.vmid, snapshot: name},
  })
}

/** Sorts by time, oldest first. Snapshots of the same second are sorted by descent. */
export function oldestFirst(snapshots: readonly Snapshot[]): Snapshot[] {
  const depth = new Map(snapshots.map(({name}) => [name, listAncestors({snapshots}, name).length]))
  return [...snapshots].sort(
    (a, b) =>
      naturalOrder(a.createdAt ?? '', b.createdAt ?? '') ||
      naturalOrder(depth.get(a.name), depth.get(b.name)) ||
      naturalOrder(a.name, b.name),
  )
}

/** The ancestors of a snapshot, nearest first. */
export function listAncestors({snapshots}: Pick<SnapshotSet, 'snapshots'>, name: string | undefined): string[] {
  const parents = new Map(snapshots.map((snapshot) => [snapshot.name, snapshot.parent]))
  const line: string[] = []
  for (let at = name; at !== undefined && parents.has(at) && !line.includes(at); at = parents.get(at)) line.push(at)
  return line.slice(1)
}
