import {ok, type Result} from 'neverthrow'
import * as z from 'zod/mini'
import {numberedNames} from '../../create/names.js'
import {defined} from '../../defined.js'
import {netValue} from '../../device/net-spec.js'
import {fail, type Failure} from '../../failure.js'
import type {GuestType} from '../../guest.js'
import type {Origin} from '../../guest/origin.js'
import {shortList} from '../../text/lines.js'
import {didYouMean} from '../../text/suggest.js'
import type {Change, Desired, Resource} from '../resource.js'
import {applyPatch, type Patch, type Settings} from '../settings.js'
import {isNetKey, parseNet} from './nets.js'
import {textOf} from './values.js'

const MAX_NAMED = 10

const text = z.string()
const settingsSchema: z.ZodMiniType<Settings> = z.record(text, z.union([text, z.array(text)]))

/** Saved before a guest is deleted, and removed when its successor is complete. Backup jobs and HA rules keep its VMID. */
export const replacementRecord = z.object({
  kind: text,
  name: text,
  /** See `Origin.replaces`. */
  replaces: z.number(),
  /** The `createdMs` of the successor that has got the firewall and the grants. */
  givenTo: z.optional(z.number()),
  vmid: z.int(),
  node: text,
  pool: z.optional(text),
  nets: settingsSchema,
  isRunning: z.boolean(),
  firewall: settingsSchema,
  grants: z.array(
    z.object({
      path: text,
      type: z.enum(['group', 'token', 'user']),
      subject: text,
      role: text,
      propagates: z.boolean(),
    }),
  ),
  ha: z.optional(settingsSchema),
  /** By the ID of the job. */
  replications: z.record(text, settingsSchema),
})

export type ReplacementRecord = z.infer<typeof replacementRecord>
/** What a new guest takes over from the one that it replaces, unless its file says otherwise. */
type GuestPlace = Pick<ReplacementRecord, 'isRunning' | 'nets' | 'node' | 'pool' | 'replaces' | 'vmid'>
/** What Proxmox VE keeps about a guest outside its configuration, and deletes with it. */
export type Attachments = Pick<ReplacementRecord, 'firewall' | 'grants' | 'ha' | 'replications'>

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

/** True if the guest has our mark for this record, and has yet to get the recorded things. */
export function isSuccessor(origin: Origin | undefined, {replaces}: ReplacementRecord): boolean {
  return origin?.replaces === replaces && origin.unfinished !== undefined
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

/** Completes the desired state of a new guest with the place of the one that it replaces. */
export function inPlaceOf(change: Change, place: GuestPlace): Change {
  const {desired} = change
  const {document, kind} = desired
  const type = kind === 'vm' ? 'qemu' : 'lxc'
  const start = (place.isRunning && document['state'] === undefined) || undefined
  const node = (document['node'] ?? 'auto') === 'auto' ? place.node : String(document['node'])
  const named = JSON.stringify(document).toUpperCase()
  const placed: Desired = {
    ...desired,
    replaces: place.replaces,
    // A removal after a failure would also take the VMID out of its backup jobs.
    document: {...defined({pool: place.pool, start}), ...document, vmid: String(place.vmid), node, rmOnFailure: false},
    patch(present) {
      const patch = desired.patch(present)
      return {...patch, ...keptNets(type, place.nets, applyPatch(present, patch), named)}
    },
  }
  return {...change, desired: placed}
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
