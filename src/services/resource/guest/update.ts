import {err, ok, okAsync, safeTry, type Result, type ResultAsync} from 'neverthrow'
import {defined} from '../../../domain/defined.js'
import {defaultDiskFormat, withDiskFormats} from '../../../domain/device/disk-format.js'
import {proxmoxSize} from '../../../domain/device/disks.js'
import {newDiskStorages} from '../../../domain/device/replacement.js'
import type {Failure} from '../../../domain/failure.js'
import {guestLabel, type Guest} from '../../../domain/guest.js'
import {readOrigin, withOrigin, withoutOrigin} from '../../../domain/guest/origin.js'
import {diskChange, diskRefusal, type GuestState} from '../../../domain/resource/guest/disk-changes.js'
import {diskIn, formatDiskValue, isSlot, withVolumeOf} from '../../../domain/resource/guest/disks.js'
import {textOf} from '../../../domain/resource/guest/values.js'
import type {Change, Desired} from '../../../domain/resource/resource.js'
import {applyPatch, type Patch, type Settings} from '../../../domain/resource/settings.js'
import {Secret} from '../../../domain/text/secret.js'
import {PoolRepository} from '../../../repositories/cluster/pools.js'
import {ConfigRepository} from '../../../repositories/guest/config.js'
import type {Pve} from '../../../repositories/pve.js'
import {StorageRepository} from '../../../repositories/storage/storages.js'
import {PoolGuard, type WrittenVolume} from '../../storage/pool-guard.js'
import {StorageServers} from '../../storage/servers.js'
import {TemplateService} from '../../template/convert.js'
import type {Comparer, WriteContext} from '../kind.js'
import {requireGuest} from './lookup.js'
import {guestComparer, readState} from './read.js'

type Context = Pick<WriteContext, 'reader' | 'undoOf' | 'wait'>

/** Omits the settings that are changed with separate requests. */
export const configKeys = (keys: readonly string[]): string[] =>
  keys.filter((key) => key !== 'pool' && key !== 'template')

/** Makes a planned change to an existing guest. Fails like `requireGuest` or `configureGuest`. */
export function updateGuest(change: Change, context: WriteContext): ResultAsync<void, Failure> {
  const {cipassword} = context.secretsOf(change)
  return requireGuest(context.reader, change.id).andThen((guest) =>
    configureGuest(guest, change.desired, context, cipassword === undefined ? undefined : new Secret(cipassword)),
  )
}

/**
 * Brings a guest to its desired settings, except its power state. Each step depends only on the current configuration,
 * so another run can resume an interrupted one. No step deletes a volume.
 * Fails with the refusal of an impossible disk change, `digest-changed` after a concurrent change, or the failure of a
 * request or task.
 * @param context its reader must not have read the guest before its last change
 * @param password the cloud-init password, if it is to be set
 */
export function configureGuest(
  guest: Guest,
  desired: Pick<Desired, 'patch'>,
  context: Context,
  password?: Secret,
): ResultAsync<void, Failure> {
  const {reader, undoOf, wait} = context
  return safeTry(async function* () {
    const canonical = yield* guestComparer(reader, guest.type)
    let state = yield* readState(reader, guest)
    const {state: _power, ...patch} = desired.patch(state.settings)
    const keys = differing(patch, state.settings, canonical)
    const wanted = applyPatch(state.settings, patch)
    const slots = keys.filter((key) => isSlot(guest.type, key))
    for (const key of slots) {
      const refusal = diskRefusal(diskChange(key, state.settings, wanted), state, undoOf !== undefined)
      if (refusal !== undefined) return err({...refusal.failure, message: `${key}: ${refusal.failure.message}`})

      // The plan cannot check a storage that the same run adds.
      yield* await checkNotServed(reader.pve, key, wanted, state)
    }

    // Remove the protection in a separate request, because the server checks it before applying any change.
    if (slots.length > 0 && keys.includes('protection') && wanted['protection'] !== '1') {
      state = yield* sendSettings(['protection'], wanted, state, canonical, context)
    }

    // Move and resize disks before setting their options, because a pending value would keep the old volume and size.
    for (const key of slots) state = yield* moveAndGrow(key, wanted, state, context)

    const {settings} = state
    const sendable = (key: string) => (wanted[key] === undefined ? null : valueToSend(key, wanted, state))
    const rest = differing(Object.fromEntries(configKeys(keys).map((key) => [key, sendable(key)])), settings, canonical)
    state = yield* sendSettings(rest, wanted, state, canonical, context, password)

    // The server appends a new CD-ROM drive to the boot order, and drops `bootdisk` when the order is set.
    const pinned = ['boot', 'bootdisk'].filter((key) => undoOf !== undefined || patch[key] !== undefined)
    const order = Object.fromEntries(pinned.map((key) => [key, wanted[key] ?? null]))
    const isDetached = (key: string) => wanted[key] === undefined && textOf(wanted['boot']).split(/[=;]/).includes(key)
    if (rest.length > 0 && !rest.some(isDetached)) {
      yield* sendSettings(differing(order, state.settings, canonical), wanted, state, canonical, context)
    }

    if (keys.includes('pool')) {
      const members = {storages: [], vmids: [guest.vmid]}
      const pool = textOf(wanted['pool'] ?? guest.pool)
      yield* reader.pve.repository(PoolRepository).changeMembers(pool, members, wanted['pool'] === undefined)
    }

    if (keys.includes('template') && wanted['template'] === '1') {
      yield* (yield* reader.pve.service(TemplateService).plan(guest)).apply(wait)
    }

    return ok(undefined)
  })
}

/** Fails with `refused` if a slot gets a disk on a storage that the guest serves. */
export function checkNotServed(
  pve: Pve,
  key: string,
  wanted: Settings,
  {guest, settings}: GuestState,
): Promise<Result<void, Failure>> {
  const storages = newDiskStorages(guest.type, settings, {[key]: wanted[key]})
  return pve.service(StorageServers).requireNotServed(guest, [settings, wanted], storages)
}

/** Formats a setting for a request. A disk that holds data is always sent with its current volume and its real size. */
export function valueToSend(key: string, wanted: Settings, {config, guest, running, settings}: GuestState): string {
  if (key === 'description') {
    const origin = readOrigin(config[key], guest.vmid)
    const notes = withoutOrigin(wanted[key])
    return origin === undefined ? notes : withOrigin(notes, guest.vmid, origin)
  }

  const disk = isSlot(guest.type, key) ? diskChange(key, settings, wanted) : undefined
  if (disk?.wanted?.source === 'cloudinit' && disk.wanted.volume !== disk.present?.volume) {
    // The server regenerates the cloud-init drive, so the name of an earlier volume is irrelevant.
    const parts = [...disk.wanted.parts].filter(([name]) => name !== 'size' && name !== 'media')
    return formatDiskValue(`${disk.wanted.storage}:cloudinit`, new Map(parts))
  }

  if (disk?.keepsData !== true || disk.present === undefined || disk.wanted === undefined) return textOf(wanted[key])

  // Resizing does not update a pending value.
  const inEffect = diskIn(running, key)
  return withVolumeOf(inEffect?.volume === disk.present.volume ? inEffect : disk.present, disk.wanted)
}

function differing(patch: Patch, present: Settings, canonical: Comparer): string[] {
  return Object.keys(patch).filter((key) => canonical(key, patch[key] ?? undefined) !== canonical(key, present[key]))
}

function moveAndGrow(
  key: string,
  wanted: Settings,
  before: GuestState,
  context: Context,
): ResultAsync<GuestState, Failure> {
  const {guest} = before
  const {pve} = context.reader
  const configs = pve.repository(ConfigRepository)
  return safeTry(async function* () {
    let state = before
    const {isMove, wanted: disk} = diskChange(key, state.settings, wanted)
    if (isMove) {
      const storage = disk?.storage ?? ''
      const storages = yield* pve.repository(StorageRepository).list()
      const usual = defaultDiskFormat(storages.find((other) => other.storage === storage)?.type)
      const format = guest.type === 'qemu' && key !== 'tpmstate0' ? (disk?.format ?? usual) : undefined
      const options = {storage, deleteSource: false, ...defined({format, digest: digestOf(state)})}
      state = yield* finished(configs.move(guest, key, options), `move ${key}`, guest, context, [{storage}])
    }

    const {growTo} = diskChange(key, state.settings, wanted)
    if (growTo === undefined) return ok(state)
    return finished(configs.resize(guest, key, proxmoxSize(growTo), digestOf(state)), `resize ${key}`, guest, context)
  })
}

/** Sends changed keys in one request, which the server refuses if the configuration has changed since it was read. */
function sendSettings(
  keys: readonly string[],
  wanted: Settings,
  state: GuestState,
  canonical: Comparer,
  context: Context,
  password?: Secret,
): ResultAsync<GuestState, Failure> {
  if (keys.length === 0 && password === undefined) return okAsync(state)

  const {guest, pending, running} = state
  const {pve} = context.reader
  // The marker in the notes stays, even if the description is removed.
  const entries = keys.map((key) => [key, valueToSend(key, wanted, state)] as const)
  // Sending the running value with different formatting would leave the change pending.
  const isReverted = ([key, value]: readonly [string, string]) =>
    pending.includes(key) && value !== '' && canonical(key, value) === canonical(key, running[key])
  const reverted = entries.filter(isReverted).map(([key]) => key)
  const deleted = entries.filter(([, value]) => value === '').map(([key]) => key)
  const values = Object.fromEntries(entries.filter(([key]) => !reverted.includes(key) && !deleted.includes(key)))
  const inTask = guest.type === 'qemu' && keys.some((key) => isSlot('qemu', key))
  return safeTry(async function* () {
    const storages = inTask ? yield* pve.repository(StorageRepository).list() : []
    const parameters = {
      ...withDiskFormats(values, storages),
      ...defined({
        cipassword: password,
        delete: deleted.join(',') || undefined,
        revert: reverted.join(',') || undefined,
        digest: digestOf(state),
      }),
    }
    const sent = pve.repository(ConfigRepository).change(guest, `configure ${guestLabel(guest)}`, parameters, {inTask})
    return finished(sent, 'configuration', guest, context)
  })
}

/** Waits for the task of a request, if it has one, and reads the configuration again. */
function finished(
  sent: ResultAsync<string | undefined, Failure>,
  what: string,
  guest: Guest,
  {reader, wait}: Context,
  volumes: readonly WrittenVolume[] = [],
): ResultAsync<GuestState, Failure> {
  return safeTry(async function* () {
    const upid = yield* sent
    const guard = new PoolGuard(reader.pve, {node: guest.node, type: guest.type, volumes}, wait)
    if (upid !== undefined) yield* guard.waitOk(upid, `${what} of ${guestLabel(guest)}`)
    return readState(reader.fresh(), guest)
  })
}

const digestOf = ({config}: GuestState): string | undefined => textOf(config['digest']) || undefined

/** The patch without the raw `lxc.*` lines, which the API cannot write. */
export function writable(desired: Desired, present: Settings) {
  const {lxc: _lines, ...patch} = desired.patch(present)
  return patch
}
