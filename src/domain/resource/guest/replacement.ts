import {ok, type Result} from 'neverthrow'
import type {Grant} from '../../access/grant.js'
import {numberedNames} from '../../create/names.js'
import {defined} from '../../defined.js'
import {netValue} from '../../device/net-spec.js'
import type {Dictionary} from '../../dictionary.js'
import {fail, type Failure} from '../../failure.js'
import type {GuestType} from '../../guest.js'
import {shortList} from '../../text/lines.js'
import {didYouMean} from '../../text/suggest.js'
import type {Change, Desired, Resource} from '../resource.js'
import {applyPatch, type Patch, type Settings} from '../settings.js'
import {isNetKey, parseNet} from './nets.js'
import {textOf} from './values.js'

const MAX_NAMED = 10

/** What a new guest takes over from the one that it replaces, unless its file says otherwise. */
export interface GuestPlace {
  /** See `Origin.replaces`. */
  readonly replaces: number
  readonly vmid: number
  readonly node: string
  readonly pool?: string | undefined
  readonly nets: Settings
  readonly isRunning: boolean
}

/** What Proxmox VE keeps about a guest outside its configuration, and deletes with it. Backup jobs keep its VMID. */
export interface Surroundings {
  readonly firewall: Settings
  readonly grants: readonly Grant[]
  /** Its HA resource. HA rules keep naming it. */
  readonly ha?: Settings | undefined
  /** Its replication jobs, by ID. */
  readonly replications: Dictionary<Settings>
}

/** Saved before a guest is deleted, and removed when its successor is complete. */
export interface ReplacementRecord extends GuestPlace, Surroundings {
  readonly set: string
  readonly kind: string
  readonly name: string
  /** The `createdMs` of the successor that has got the firewall and the grants. */
  readonly givenTo?: number | undefined
}

/** True if `--replace NAME` means this guest: by its name, by the name of its group, or by the VMID in its file. */
export function isNamedBy({document: {count, name, vmid}}: Desired, named: string): boolean {
  const members = count === undefined ? [] : numberedNames(named, Number(count)).unwrapOr<string[]>([])
  return named === name || named === vmid || members.includes(String(name))
}

/** Fails with `not-found` if `--replace` names something that is no guest or group of the files. */
export function requireDescribed(names: readonly string[], all: readonly Desired[]): Result<void, Failure> {
  const guests = all.filter(({isAbsent, kind}) => !isAbsent && (kind === 'vm' || kind === 'lxc'))
  const unknown = names.find((name) => !guests.some((guest) => isNamedBy(guest, name)))
  if (unknown === undefined) return ok()

  const known = guests.map(({document: {name, vmid}}) => String(name ?? vmid))
  return fail('not-found', `--replace: the files describe no guest or group "${unknown}"`, {
    hint: `${didYouMean(unknown, known)}They describe: ${shortList(known, MAX_NAMED) || 'no guests'}`,
    details: {field: 'replace', value: unknown},
  })
}

export function isRecordOf(record: ReplacementRecord, {document: {name, vmid}, kind}: Desired): boolean {
  return record.kind === kind && (vmid === undefined ? record.name === name : record.vmid === Number(vmid))
}

export function placeOf({id, identity, origin, settings, transient}: Resource): GuestPlace {
  return {
    replaces: origin?.createdMs ?? 0,
    vmid: Number(id),
    node: String(identity['node']),
    pool: textOf(settings['pool']) || undefined,
    nets: Object.fromEntries(Object.entries(settings).filter(([key]) => isNetKey(key))),
    isRunning: transient?.['state'] === 'running',
  }
}

/** The desired state of a guest, completed with the place of the one that it replaces. */
export function inPlaceOf(desired: Desired, place: GuestPlace): Desired {
  const {document, kind} = desired
  const type = kind === 'vm' ? 'qemu' : 'lxc'
  const start = (place.isRunning && document['state'] === undefined) || undefined
  const node = (document['node'] ?? 'auto') === 'auto' ? place.node : String(document['node'])
  const named = JSON.stringify(document).toUpperCase()
  return {
    ...desired,
    replaces: place.replaces,
    // A removal after a failure would also take the VMID out of its backup jobs.
    document: {...defined({pool: place.pool, start}), ...document, vmid: String(place.vmid), node, rmOnFailure: false},
    patch(present) {
      const patch = desired.patch(present)
      return {...patch, ...keptNets(type, place.nets, applyPatch(present, patch), named)}
    },
  }
}

/**
 * Gives the new NICs the MAC addresses of the old ones, and their firewall switch, without which no rule applies.
 * @param named the text of the file in upper case, because every form of a NIC can name a MAC address
 */
function keptNets(type: GuestType, old: Settings, now: Settings, named: string): Patch {
  const macKey = type === 'qemu' ? 'macaddr' : 'hwaddr'
  const isNamed = (mac: string | undefined) => mac !== undefined && mac !== '' && named.includes(mac.toUpperCase())
  const keep = (key: string) => {
    const [before, parts] = [parseNet(old[key]), parseNet(now[key])]
    const mac = before.get(macKey)
    if (mac !== undefined && !isNamed(mac) && !isNamed(parts.get(macKey))) parts.set(macKey, mac)
    if (before.get('firewall') === '1' && !parts.has('firewall')) parts.set('firewall', '1')
    return [key, netValue(parts, type)] as const
  }

  return Object.fromEntries(
    Object.keys(old)
      .filter((key) => now[key] !== undefined)
      .map(keep),
  )
}

/** The second half of a replacement. */
export function creationOf(change: Change): Change {
  const settings = applyPatch({}, change.desired.patch({}))
  return {...change, action: 'create', present: undefined, settings, keys: Object.keys(settings)}
}
