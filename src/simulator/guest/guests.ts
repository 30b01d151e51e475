import {createHash} from 'node:crypto'
import {die} from '../kernel/pve-error.js'
import type {GuestConfig, GuestRecord} from '../kernel/state.js'
import type {World} from '../kernel/world.js'
import {asWritten} from './identity.js'
import {vmidRefusal} from './next-id.js'

export type GuestType = GuestRecord['type']

/** Names of the guest types in error messages, and the directories of their configuration files. */
const NAMES = {
  lxc: {label: 'CT', directory: 'lxc'},
  qemu: {label: 'VM', directory: 'qemu-server'},
} as const

/** Process id in the names of temporary files that an API worker writes. Tasks use their own. */
const WORKER_PID = 384

/** `VM` or `CT`. */
export function guestLabel(type: GuestType): 'CT' | 'VM' {
  return NAMES[type].label
}

/** `nodes/NODE/lxc/VMID.conf`, below `/etc/pve`. */
export function configPath(type: GuestType, node: string, vmid: number): string {
  return `nodes/${node}/${NAMES[type].directory}/${vmid}.conf`
}

/** The guest of this type on this node; undefined if it does not exist there. */
export function guestOn(world: World, type: GuestType, node: string, vmid: number): GuestRecord | undefined {
  const guest = world.store.of('guests').get(vmid)
  return guest?.type === type && guest.node === node ? guest : undefined
}

/**
 * Like `guestOn`.
 * @throws PveError 500 `Configuration file '…' does not exist`, also for a guest on another node
 */
export function loadGuest(world: World, type: GuestType, node: string, vmid: number): GuestRecord {
  return guestOn(world, type, node, vmid) ?? die(`Configuration file '${configPath(type, node, vmid)}' does not exist`)
}

/** @throws PveError 500 `VM 100 already exists on node 'x'`; ids are unique in the cluster, across types */
export function checkVmidUnused(world: World, vmid: number): void {
  const taken = world.store.of('guests').get(vmid)
  if (taken) die(`${guestLabel(taken.type)} ${vmid} already exists on node '${taken.node}'`)

  checkVmidAllowed(world, vmid)
}

/** @throws PveError 500 if the datacenter's `next-id` option forbids a new guest with this VMID */
export function checkVmidAllowed(world: World, vmid: number): void {
  const refusal = vmidRefusal(world, vmid)
  if (refusal !== undefined) die(refusal)
}

/** @throws PveError 500 `CT is locked (backup)` */
export function checkLock({type, config}: Pick<GuestRecord, 'config' | 'type'>): void {
  if (config['lock'] !== undefined) die(`${guestLabel(type)} is locked (${config['lock']})`)
}

/** @throws PveError 500 `TEXT - protection mode enabled` */
export function checkProtection({config}: Pick<GuestRecord, 'config'>, text: string): void {
  if (Number(config['protection'] ?? 0) === 1) die(`${text} - protection mode enabled`)
}

export function isTemplate({config}: Pick<GuestRecord, 'config'>): boolean {
  return Number(config['template'] ?? 0) === 1
}

/** SHA-1 of the configuration: options, pending changes and snapshots. */
export function configDigest(world: World, guest: GuestRecord): string {
  return world.derived(guest, computeDigest)
}

function computeDigest({type, config, pending, snapshots}: GuestRecord): string {
  const sorted = (record: object | undefined): unknown =>
    record && Object.entries(record).sort(([a], [b]) => (a < b ? -1 : 1))
  return createHash('sha1')
    .update(JSON.stringify([type, sorted(config), sorted(pending), sorted(snapshots)]))
    .digest('hex')
}

/**
 * Refuses to write a configuration file on a node without quorum (docs/proxmox/cluster.md, "Quorum loss").
 * @param upid task that writes; absent for a synchronous request
 */
export function checkWritable(world: World, type: GuestType, node: string, vmid: number, upid?: string): void {
  if (world.isQuorate(node)) return

  const pid = (upid === undefined ? undefined : world.tasks.get(upid)?.pid) ?? WORKER_PID
  die(`unable to open file '/etc/pve/${configPath(type, node, vmid)}.tmp.${pid}' - Permission denied`)
}

/** New values of options; null or undefined removes one. */
export type OptionChanges = Readonly<Record<string, number | string | null | undefined>>

/** Applies changes to a configuration. */
export function withOptions(config: GuestConfig, changes: OptionChanges): GuestConfig {
  return Object.fromEntries(
    Object.entries({...config, ...changes}).filter(([, value]) => value !== undefined && value !== null),
  ) as GuestConfig
}

/** Changes options of a guest; does nothing if it no longer exists. */
export function setOptions(world: World, vmid: number, changes: OptionChanges): void {
  const guest = world.store.of('guests').get(vmid)
  if (guest) world.store.of('guests').update(vmid, {config: asWritten(world, vmid, withOptions(guest.config, changes))})
}
