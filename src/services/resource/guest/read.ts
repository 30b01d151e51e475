import {err, ok, safeTry, type ResultAsync} from 'neverthrow'
import {ANY_POOL} from '../../../domain/access/pool-visibility.js'
import {defined} from '../../../domain/defined.js'
import {dictionary} from '../../../domain/dictionary.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {isSecretKey} from '../../../domain/guest-config/keys.js'
import {isGenerated} from '../../../domain/guest-config/server-keys.js'
import {guestLabel, commandTopic, parseTags, type Guest, type GuestType} from '../../../domain/guest.js'
import {withoutOrigin} from '../../../domain/guest/origin.js'
import {isOn} from '../../../domain/resource/fields.js'
import {byName} from '../../../domain/resource/format.js'
import {normalized} from '../../../domain/resource/guest/canonical.js'
import type {GuestState} from '../../../domain/resource/guest/disk-changes.js'
import {textOf} from '../../../domain/resource/guest/values.js'
import type {Desired, Resource} from '../../../domain/resource/resource.js'
import {applyPatch, settingsFrom} from '../../../domain/resource/settings.js'
import {maskVariableLines} from '../../../domain/text/mask.js'
import type {EntryRequest} from '../../../repositories/entry.js'
import type {ClusterReader} from '../../../repositories/resource/reader.js'
import {Visibility} from '../../access/visibility.js'
import type {Comparer, HiddenSetting, ResourceListing, RecordedKind} from '../kind.js'
import {findGuest, guestIndex} from './lookup.js'

export const guestPath = ({node, type, vmid}: Guest): string => `/nodes/${node}/${type}/${vmid}`

/**
 * Reads the configuration with one request, and the pending changes of a running guest with a second one. Fails only if
 * one of these requests fails.
 */
export function readState(reader: ClusterReader, guest: Guest): ResultAsync<GuestState, Failure> {
  return safeTry(async function* () {
    const {lxc, ...answer} = yield* reader.object(`${guestPath(guest)}/config`)
    // A stopped guest has no pending changes to report, because it applies any leftover ones when it starts.
    const rows = guest.status === 'stopped' ? [] : yield* reader.rows(`${guestPath(guest)}/pending`)
    const waiting = rows.filter((row) => row['pending'] !== undefined || Number(row['delete']) > 0)
    const lines = Array.isArray(lxc) ? lxc.map((pair) => [pair].flat().join(': ').trimEnd()) : []
    const config = settingsFrom({...answer, lxc: lines.map(maskVariableLines)}, () => true)
    const inEffect = waiting.map(({key, value}) => [String(key), value === undefined ? null : String(value)] as const)
    const described = {
      // An existing container without `unprivileged` is privileged, although new containers default to unprivileged.
      ...(guest.type === 'lxc' && {unprivileged: '0'}),
      ...config,
      description: withoutOrigin(config['description']),
      pool: guest.pool,
    }
    // A single space is how Proxmox VE stores an empty boot order or an empty list of tags.
    const isSetting = (key: string) => !isGenerated(key) && !isSecretKey(key) && config[key] !== ' '
    return ok({
      guest,
      config,
      settings: settingsFrom(described, isSetting),
      pending: inEffect
        .map(([key]) => key)
        .filter((key) => !isGenerated(key))
        .sort(byName),
      running: applyPatch(config, Object.fromEntries(inEffect)),
    })
  })
}

/**
 * Lists the VMIDs of one guest type. A missing VM.Audit privilege is reported as a gap. Fails only if `guestIndex`
 * fails.
 */
export function listGuests(reader: ClusterReader, type: GuestType): ResultAsync<ResourceListing, Failure> {
  return reader.once(guestIndex).map(async ({guests}) => {
    const visible = await reader.requireAudit('/vms', ['VM.Audit'], true)
    const ids = guests.filter((guest) => guest.type === type).map(({vmid}) => String(vmid))
    return {ids, gaps: visible.isErr() ? [visible.error] : []}
  })
}

/**
 * Reads a guest as a resource; undefined if it does not exist. Fails with `vmid-conflict` if a document names the VMID
 * of a guest of the other type, `permission` if its pool may be hidden, or like `findGuest`. Passes on the failures of
 * API requests.
 */
function readGuest(
  reader: ClusterReader,
  type: GuestType,
  id: string,
  desired?: Desired,
): ResultAsync<Resource | undefined, Failure> {
  return safeTry(async function* () {
    const guest = yield* findGuest(reader, id, type)
    if (guest === undefined || (guest.type !== type && desired === undefined)) return ok(undefined)
    if (guest.type !== type) {
      return fail('vmid-conflict', `VMID ${guest.vmid} belongs to ${guestLabel(guest)}`, {
        hint: `Use another vmid, or write kind: ${commandTopic(guest.type)}`,
      })
    }

    const {config, pending, settings} = yield* readState(reader, guest)
    const pool = desired?.patch(settings)['pool']
    // The list of guests omits a pool that the login may not see.
    if (pool !== undefined && guest.pool === undefined) {
      yield* reader.pve.service(Visibility).requirePools([pool === null ? ANY_POOL : textOf(pool)])
    }

    const {node, vmid} = guest
    const name = textOf(settings[type === 'qemu' ? 'name' : 'hostname']) || undefined
    return ok({
      kind: commandTopic(type),
      id: String(vmid),
      identity: defined({name, vmid, node}),
      settings,
      pending,
      secrets: Object.keys(config).filter(isSecretKey),
      ...defined({title: name && `${name} (${vmid})`, digest: textOf(config['digest']) || undefined}),
    })
  })
}

const poolVisibility = ({pve}: ClusterReader) => pve.service(Visibility).hiddenPools([ANY_POOL])

/** Returns the pool of a guest as a hidden setting, if the guest may be in a hidden one. Passes on the failures of requests. */
export function hiddenPool(
  reader: ClusterReader,
  {settings}: Resource,
): ResultAsync<HiddenSetting | undefined, Failure> {
  return safeTry(async function* () {
    const cause = 'pool' in settings ? undefined : (yield* reader.once(poolVisibility)).get(ANY_POOL)
    if (cause === undefined) return ok(undefined)

    const visible = yield* reader.rows('/pools')
    return ok({key: 'pool', cause, ruledOut: visible.map(({poolid}) => String(poolid))})
  })
}

/**
 * Returns the function that normalizes guest settings for comparison. Fails if the datacenter options cannot be read
 * for a reason other than `permission`.
 */
export function guestComparer(reader: ClusterReader, type: GuestType): ResultAsync<Comparer, Failure> {
  const parameters = reader.api.parameters(`PUT /nodes/{node}/${type}/{vmid}/config`)
  return reader
    .object('/cluster/options')
    // Before release 7.3, which introduced tag styles, reading the options needs a privilege.
    .orElse((cause) => (cause.kind === 'permission' ? ok(dictionary({})) : err(cause)))
    .map((options): Comparer => {
      const tagStyle = textOf(settingsFrom(options, (key) => key === 'tag-style')['tag-style'])
      // White space in a variable counts.
      return (key, value) =>
        key === 'env' ? textOf(value) : parameters.canonical(key, normalized(type, key, value, tagStyle))
    })
}

/** The part of a guest's kind that the history needs. It loads none of the code that creates or changes guests. */
export function recordedGuestKind(type: GuestType): RecordedKind {
  return {
    kind: commandTopic(type),
    secrets: {password: type === 'qemu' ? 'cipassword' : 'password'},
    list: (reader) => listGuests(reader, type),
    read: (reader, id, desired) => readGuest(reader, type, id, desired),
    touchedBy: (request) => touchedGuests(type, request),
    replacesData: ({parameters, path}) =>
      path.endsWith('/rollback') || (path.endsWith(`/${type}`) && isOn(parameters['force'])),
  }
}

/** Matches the part after the VMID in the paths of requests that change a guest's settings. */
const CHANGING = /^(?:config|move_disk|move_volume|resize|snapshot\/[^/]+\/rollback|template|unlink)?$/

function touchedGuests(type: GuestType, {parameters, path}: EntryRequest): string[] {
  const named = (parameter: string) => parseTags(String(parameters[parameter] ?? ''))
  if (/^\/pools(?:\/|$)/.test(path)) return named('vms')

  const [match, vmid, action = ''] = new RegExp(`^/nodes/[^/]+/${type}(?:/(\\d+)(?:/(.*))?)?/?$`).exec(path) ?? []
  if (match === undefined) return []
  if (vmid === undefined) return named('vmid')
  if (action === 'clone') return named('newid')
  return CHANGING.test(action) ? [vmid, ...named('target-vmid')] : []
}
