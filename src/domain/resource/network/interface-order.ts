import type {Change} from '../resource.js'
import {splitList, type Patch, type Settings, type Value} from '../settings.js'

/** One write of a staged change. */
export interface InterfaceStep {
  readonly change: Change
  /** An intermediate state. Absent for the change itself. */
  readonly patch?: Patch
}

/** The settings that list other interfaces. */
export const PORT_KEYS: readonly string[] = ['bridge_ports', 'slaves', 'ovs_ports', 'ovs_bonds']

/**
 * Settings that can conflict between interfaces: a node has one gateway per address family, a bridge port has no
 * address, and a bond's primary must be one of its members.
 */
const EXCLUSIVE_KEYS = ['gateway', 'gateway6', 'cidr', 'cidr6', 'bond-primary']

const DEFAULT_MTU = 1500

/** Returns the interface name in a resource ID: `pve1/vmbr0` -> `vmbr0`. */
export const interfaceName = (id: string): string => id.slice(id.indexOf('/') + 1)

/** The VLAN settings that follow from a name such as `vmbr0.20` or `vlan20`. */
export function impliedByName(name: string): Settings {
  const [, device, id = /^vlan(\d+)$/.exec(name)?.[1]] = /^(.+)\.(\d+)$/.exec(name) ?? []
  return {...(id !== undefined && {'vlan-id': id}), ...(device !== undefined && {'vlan-raw-device': device})}
}

/**
 * Orders the changes of one node. Proxmox VE checks the whole file after each request (`__write_etc_network_interfaces`), so
 * interfaces first release the ports and gateways that others take over. They are then written from the bottom up, and deleted from
 * the top down.
 */
export function interfaceSteps(changes: readonly Change[]): InterfaceStep[] {
  const upwards = (settingsOf: (change: Change) => Settings) => {
    const all = new Map(changes.map((change) => [interfaceName(change.id), settingsOf(change)]))
    return changes.toSorted((a, b) => levelOf(interfaceName(a.id), all) - levelOf(interfaceName(b.id), all))
  }

  const namesOf = (action: Change['action']) =>
    changes.filter((change) => change.action === action).map(({id}) => interfaceName(id))
  const downwards = upwards(({present}) => present?.settings ?? {}).reverse()
  const writes = upwards(({settings}) => settings).filter(({action}) => action !== 'delete')
  const needsRelease = changes.length > 1 && writes.length > 0
  const releases = downwards
    .map((change) => ({change, patch: releaseOf(change, namesOf('delete'))}))
    .filter(({patch}) => needsRelease && Object.keys(patch).length > 0)
  return [
    ...releases,
    ...writes.map((change) => withoutNewPorts(change, namesOf('create'))),
    ...downwards.filter(({action}) => action === 'delete').map((change) => ({change})),
  ]
}

/** Bonds come before physical interfaces, because the MTU of a member must not exceed that of its bond. */
function levelOf(name: string, all: ReadonlyMap<string, Settings>, above: readonly string[] = []): number {
  const settings = all.get(name)
  if (settings === undefined || above.includes(name)) return 0

  const {type, ...rest} = {...settings, ...impliedByName(name)}
  if (type === 'bond') return 0

  const below = ['bridge_ports', 'vlan-raw-device', 'ovs_bridge'].flatMap((key) => splitList(rest[key]))
  return 1 + Math.max(0, ...below.map((other) => levelOf(other, all, [...above, name])))
}

/** Returns the part of a change that releases ports, addresses or gateways for other interfaces. */
function releaseOf({action, keys, present, settings}: Change, deleted: readonly string[]): Patch {
  const before = present?.settings ?? {}
  const after = action === 'delete' ? {} : settings
  const patch: Record<string, Value | null> = {}
  if (present === undefined) return patch

  for (const key of EXCLUSIVE_KEYS) if (before[key] !== undefined && after[key] === undefined) patch[key] = null
  if (keys.includes('bond-primary') && before['bond-primary'] !== undefined) patch['bond-primary'] = null

  for (const key of PORT_KEYS) {
    // The server turns a released Open vSwitch port into a physical one, and removes a deleted port from its bridge by itself.
    const stays = [...splitList(after[key]), ...(key === 'ovs_ports' ? deleted : [])]
    const kept = splitList(before[key]).filter((port) => stays.includes(port))
    if (kept.length < splitList(before[key]).length) patch[key] = kept.join(' ') || null
  }

  if (Number(after['mtu'] ?? DEFAULT_MTU) < Number(before['mtu'] ?? DEFAULT_MTU)) patch['mtu'] = after['mtu'] ?? null
  return patch
}

/** An Open vSwitch bridge cannot name a port that does not exist yet. The server adds the port when it is created. */
function withoutNewPorts(change: Change, created: readonly string[]): InterfaceStep {
  const ports = splitList(change.settings['ovs_ports'])
  const existing = ports.filter((port) => !created.includes(port))
  if (existing.length === ports.length) return {change}

  const wanted = change.desired.patch(change.present?.settings ?? {})
  return {change, patch: {...wanted, ovs_ports: existing.join(' ') || null}}
}
