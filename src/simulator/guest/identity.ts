/** The `uid` and `rtime` in a guest's `meta`, since release 9.3 (docs/proxmox/backups.md, "Guest identity"). */

import {createHash, randomUUID} from 'node:crypto'
import {formatPropertyString, parsePropertyString} from '../../domain/text/property-string.js'
import {isAtLeast} from '../../schema/release.js'
import type {Call} from '../kernel/call.js'
import {die, paramError} from '../kernel/pve-error.js'
import type {GuestConfig, GuestRecord} from '../kernel/state.js'
import type {World} from '../kernel/world.js'

const BASE32 = 'abcdefghijklmnopqrstuvwxyz234567'
const UID_LENGTH = 20
/** When the guests of fixtures got their uids, in ms since 1970: the day that 9.3 was released. */
const FIXTURE_RTIME = Date.UTC(2026, 10, 25)

interface Identity {
  readonly uid: string
  /** When the guest got the uid, in ms since 1970. */
  readonly rtime: number
}

export const hasIdentities = (world: World): boolean => isAtLeast(world.release, '9.3')

/** The `cluster-id` of `/cluster/status`, which a single node has too. It is the same in every run. */
export function clusterIdentity(world: World, name: string): {readonly 'cluster-id'?: string} {
  return hasIdentities(world) ? {'cluster-id': uidFrom(name)} : {}
}

/** Returns undefined if the guest has no uid yet. */
export function identityIn(config: GuestConfig): Identity | undefined {
  const meta = metaOf(config)
  const uid = meta.get('uid')
  return uid === undefined ? undefined : {uid, rtime: Number(meta.get('rtime') ?? 0)}
}

/** Gives a new guest or a clone its own uid. */
export function withNewIdentity(world: World, config: GuestConfig): GuestConfig {
  return hasIdentities(world) ? withIdentity(config, {uid: uidFrom(randomUUID()), rtime: world.clock.nowMs()}) : config
}

/** Gives a guest of a fixture a uid that is the same in every run, unless the fixture names one. */
export function withFixtureIdentity(world: World, vmid: number, config: GuestConfig): GuestConfig {
  if (!hasIdentities(world) || identityIn(config) !== undefined) return config
  return withIdentity(config, {uid: uidFrom(JSON.stringify([vmid, config])), rtime: FIXTURE_RTIME})
}

/** Returns the configuration that a write stores: a guest keeps its uid, and an older guest gets one. */
export function asWritten(world: World, vmid: number, config: GuestConfig): GuestConfig {
  // A restore decides on the uid when it ends.
  if (!hasIdentities(world) || identityIn(config) !== undefined || config['lock'] === 'create') return config
  return keepingIdentity(world.store.of('guests').get(vmid)?.config ?? {}, config) ?? withNewIdentity(world, config)
}

/** Returns `next` with the uid of `current`, or undefined if that has none. */
export function keepingIdentity(current: GuestConfig, next: GuestConfig): GuestConfig | undefined {
  const identity = identityIn(current)
  return identity && withIdentity(next, identity)
}

/**
 * Decides on the uid of a restored guest.
 * @param target the configuration that the restore replaces
 * @param restored the new configuration, with the `meta` of the backup
 */
export function withRestoredIdentity(call: Call, target: GuestConfig, restored: GuestConfig): GuestConfig {
  const {world} = call
  if (!hasIdentities(world)) return restored

  const kept = keepingIdentity(target, restored)
  if (kept !== undefined) return kept

  const uid = identityIn(restored)?.uid
  const isTaken = [...world.store.of('guests').values()].some(({config}) => identityIn(config)?.uid === uid)
  if (uid === undefined || isTaken || call.flag('unique') === true) return withNewIdentity(world, restored)
  return withIdentity(restored, {uid, rtime: world.clock.nowMs()})
}

/** @throws PveError 500 if a backup of another guest would overwrite `target` without `allow-identity-mismatch` */
export function checkIdentity(call: Call, target: GuestRecord, saved: GuestConfig): void {
  if (!hasIdentities(call.world) || call.flag('allow-identity-mismatch') === true) return

  const [own, other] = [identityIn(target.config)?.uid, identityIn(saved)?.uid]
  if (own === undefined || other === undefined || own === other) return

  const label = target.type === 'qemu' ? 'VM' : 'CT'
  die(
    `backup belongs to another guest: its uid '${other}' differs from uid '${own}' of the existing ${label} ${target.vmid} - use 'allow-identity-mismatch' to overwrite the ${label} anyway`,
  )
}

/** @throws PveError 400 if the request deletes or reverts `meta`. The real wording is not known. */
export function checkMetaUntouched(call: Call): void {
  if (!hasIdentities(call.world)) return

  for (const parameter of ['delete', 'revert']) {
    if (call.list(parameter).includes('meta')) paramError({[parameter]: "option 'meta' is read-only"})
  }
}

function metaOf(config: GuestConfig): ReadonlyMap<string, string> {
  return config['meta'] === undefined ? new Map() : parsePropertyString(String(config['meta']))
}

function withIdentity(config: GuestConfig, {rtime, uid}: Identity): GuestConfig {
  const meta = new Map(metaOf(config)).set('rtime', String(Math.floor(rtime))).set('uid', uid)
  return {...config, meta: formatPropertyString(meta)}
}

function uidFrom(seed: string): string {
  const bytes = createHash('sha256').update(seed).digest().subarray(0, UID_LENGTH)
  return [...bytes].map((byte) => BASE32[byte % BASE32.length]).join('')
}
