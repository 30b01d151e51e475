import {die, type Json} from '../kernel/pve-error.js'
import type {GuestConfig, GuestRecord, SnapshotRecord} from '../kernel/state.js'
import type {World} from '../kernel/world.js'
import {DISK_KEY, volumeOf} from '../views/disks.js'
import {checkLock, configDigest, guestLabel, isTemplate, withOptions} from './guests.js'
import {keepingIdentity} from './identity.js'

/** Options that snapshots do not save, because they describe the current state. */
const NOT_SAVED = /^(?:description|lock|snapstate|snaptime|unused\d+|vmstate)$/

type Entry = {[key: string]: Json}

/**
 * A snapshot by name.
 * @throws PveError 500 `snapshot 'x' does not exist`
 */
export function snapshotOf({snapshots}: GuestRecord, name: string): SnapshotRecord {
  return snapshots?.[name] ?? die(`snapshot '${name}' does not exist`)
}

/** The reply to a request for the list of snapshots, which includes the current state. */
export function snapshotList(world: World, guest: GuestRecord, extra: (snapshot: SnapshotRecord) => Entry): Entry[] {
  const {parent} = guest.config
  return [
    ...Object.entries(guest.snapshots ?? {}).map(([name, snapshot]) => ({
      name,
      snaptime: snapshot.snaptime,
      description: storedText(guest, snapshot.description ?? ''),
      ...(snapshot.parent !== undefined && {parent: snapshot.parent}),
      ...(snapshot.snapstate !== undefined && {snapstate: snapshot.snapstate}),
      ...extra(snapshot),
    })),
    {
      name: 'current',
      description: 'You are here!',
      digest: configDigest(world, guest),
      running: guest.run ? 1 : 0,
      ...(parent !== undefined && {parent}),
    },
  ]
}

/** The saved options of a snapshot with its own properties, for a reply. */
export function snapshotConfig(guest: GuestRecord, name: string): Entry {
  const {config, snaptime, description, parent, snapstate} = snapshotOf(guest, name)
  return {
    ...config,
    snaptime,
    ...(description !== undefined && {description: storedText(guest, description)}),
    ...(parent !== undefined && {parent}),
    ...(snapstate !== undefined && {snapstate}),
  }
}

/** Proxmox VE adds a line end to descriptions of containers. */
function storedText({type}: GuestRecord, text: string): string {
  return type === 'lxc' && text !== '' && !text.endsWith('\n') ? `${text}\n` : text
}

/**
 * Refuses an invalid new snapshot, with the checks in the server's order.
 * @param isAvailable returns whether all volumes support snapshots
 */
export function checkNewSnapshot(guest: GuestRecord, name: string, isAvailable: () => boolean): void {
  if (isTemplate(guest)) die("you can't take a snapshot if it's a template")

  checkLock(guest)
  if (guest.snapshots?.[name]) die(`snapshot name '${name}' already used`)
  if (!isAvailable()) die('snapshot feature is not available')
}

/** The options that a snapshot saves. */
function savedConfig(config: GuestConfig): GuestConfig {
  return Object.fromEntries(Object.entries(config).filter(([key]) => !NOT_SAVED.test(key) && key !== 'parent'))
}

/** Locks a guest for a new snapshot, which is listed as incomplete until `addSnapshot` replaces it. */
export function prepareSnapshot(
  guest: GuestRecord,
  name: string,
  facts: {readonly snaptime: number; readonly description?: string},
): Pick<GuestRecord, 'config' | 'snapshots'> {
  const snapshot = {...facts, config: savedConfig(guest.config), snapstate: 'prepare'}
  return {snapshots: {...guest.snapshots, [name]: snapshot}, config: withOptions(guest.config, {lock: 'snapshot'})}
}

/** Removes the incomplete snapshot of a task that has failed. */
export function discardSnapshot(world: World, vmid: number, name: string): void {
  const {[name]: prepared, ...snapshots} = world.store.of('guests').get(vmid)?.snapshots ?? {}
  if (prepared?.snapstate === 'prepare') world.store.of('guests').update(vmid, {snapshots})
}

/** Adds a snapshot to a guest; it becomes the parent of the next one. */
export function addSnapshot(
  guest: GuestRecord,
  name: string,
  facts: {readonly snaptime: number; readonly description?: string; readonly vmstate?: boolean},
  extraConfig: GuestConfig = {},
): Pick<GuestRecord, 'config' | 'snapshots'> {
  const {parent} = guest.config
  const snapshot: SnapshotRecord = {
    ...facts,
    config: {...savedConfig(guest.config), ...extraConfig},
    ...(parent !== undefined && {parent: String(parent)}),
    ...(guest.behaviour?.system && {system: guest.behaviour.system}),
  }
  return {
    snapshots: {...guest.snapshots, [name]: snapshot},
    config: withOptions(guest.config, {parent: name, lock: undefined}),
  }
}

/** Removes a snapshot from a guest. Its children get its parent. */
export function removeSnapshot(guest: GuestRecord, name: string): Pick<GuestRecord, 'config' | 'snapshots'> {
  const {parent} = snapshotOf(guest, name)
  const rest = Object.entries(guest.snapshots ?? {}).filter(([key]) => key !== name)
  const snapshots = rest.map(([key, snapshot]) => {
    if (snapshot.parent !== name) return [key, snapshot] as const

    const {parent: _gone, ...orphan} = snapshot
    return [key, parent === undefined ? orphan : {...orphan, parent}] as const
  })
  const changes = guest.config['parent'] === name ? {parent, lock: undefined} : {lock: undefined}
  return {snapshots: Object.fromEntries(snapshots), config: withOptions(guest.config, changes)}
}

/** Refuses an impossible rollback; volumes are checked separately. */
export function checkRollback(guest: GuestRecord, name: string): SnapshotRecord {
  if (isTemplate(guest)) die(`you can't rollback if it's a template`)

  const snapshot = snapshotOf(guest, name)
  checkLock(guest)
  if (snapshot.snapstate !== undefined) {
    die(`unable to rollback to incomplete snapshot (snapstate = ${snapshot.snapstate})`)
  }

  return snapshot
}

/** The configuration after a rollback: that of the snapshot. The description and unused volumes are kept, and newer volumes become unused. */
export function rolledBack(guest: GuestRecord, name: string): GuestConfig {
  const snapshot = snapshotOf(guest, name)
  const kept = Object.entries(guest.config).filter(([key]) => /^(?:description|unused\d+)$/.test(key))
  const {vmstate: _state, ...saved} = snapshot.config
  let config: GuestConfig = {...Object.fromEntries(kept), ...saved, parent: name}
  const used = new Set(volumesIn(config))
  for (const volid of volumesIn(guest.config)) if (!used.has(volid)) config = addUnused(config, volid)
  return keepingIdentity(guest.config, config) ?? config
}

function volumesIn(config: GuestConfig): readonly string[] {
  return Object.entries(config).flatMap(([key, value]) => {
    const volid = DISK_KEY.test(key) ? volumeOf(value) : undefined
    return volid === undefined ? [] : [volid]
  })
}

/**
 * Adds an unused volume to a configuration, with the first free `unusedN`.
 * @throws PveError 500 if there is none
 */
export function addUnused(config: GuestConfig, volid: string): GuestConfig {
  for (const [key, value] of Object.entries(config)) if (/^unused\d+$/.test(key) && value === volid) return config

  for (let index = 0; index < 256; index++) {
    if (config[`unused${index}`] === undefined) return {...config, [`unused${index}`]: volid}
  }

  return die('too many unused volumes - please delete them first.')
}

/** Refuses invalid names of snapshots. */
export function checkSnapshotName(guest: Pick<GuestRecord, 'type'>, name: string): void {
  const reserved = guestLabel(guest.type) === 'CT' ? ['current', 'vzdump'] : ['current', 'pending']
  if (reserved.includes(name.toLowerCase())) die(`unable to use snapshot name '${name}' (reserved name)`)
}
