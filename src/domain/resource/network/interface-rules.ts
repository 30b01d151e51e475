import {dictionary} from '../../dictionary.js'
import {droppedKeys} from '../../entry/interface-losses.js'
import {failure, type Failure} from '../../failure.js'
import {homelab, prose, type Prose} from '../../text/advice.js'
import type {Change} from '../resource.js'
import {splitList, type Settings} from '../settings.js'
import {impliedByName, interfaceName, PORT_KEYS} from './interface-order.js'

interface Objection {
  readonly failure: Failure
  readonly key?: string
}

/** Keys of an API response that the server computes. */
export const DERIVED_KEYS: readonly string[] = [
  'address',
  'address6',
  'altnames',
  'exists',
  'families',
  'netmask',
  'netmask6',
  'ovs_type',
  'priority',
]

/** Settings that the server silently drops unless another one has a certain value. */
const CONDITIONS = dictionary<{key: string; values: readonly string[]; remedy: string}>({
  bridge_ports: {key: 'type', values: ['bridge'], remedy: 'type: bridge'},
  bridge_vlan_aware: {key: 'type', values: ['bridge'], remedy: 'type: bridge'},
  bridge_vids: {key: 'bridge_vlan_aware', values: ['1'], remedy: 'vlanAware: true'},
  slaves: {key: 'type', values: ['bond'], remedy: 'type: bond'},
  bond_mode: {key: 'type', values: ['bond', 'OVSBond'], remedy: 'type: bond'},
  'bond-primary': {key: 'bond_mode', values: ['active-backup'], remedy: 'bondMode: active-backup'},
  bond_xmit_hash_policy: {key: 'bond_mode', values: ['802.3ad', 'balance-xor'], remedy: 'bondMode: 802.3ad'},
})

const refused = (message: string, hint: Prose): Failure => failure('refused', message, {hint})

/**
 * The reasons against a change that the API description does not show. The rules are those of `PVE::API2::Network` and
 * `PVE::Network::Interfaces`.
 * @param final the interfaces of the node after all planned changes, by name
 * @param isWritable false for the settings that the API only returns
 */
export function interfaceObjections(
  change: Change,
  final: ReadonlyMap<string, Settings>,
  isWritable: (key: string) => boolean,
): Objection[] {
  const {action, id, settings} = change
  const name = interfaceName(id)
  const isPhysical = ['eth', 'OVSPort'].includes(String(settings['type']))
  if (isPhysical && action === 'create') {
    const hint = prose`Use a name from: ${homelab`proxmox network list --node ${nodeOf(id)}`}`
    return [{failure: refused('the node has no such physical interface, and it cannot be created', hint)}]
  }

  if (isPhysical && action === 'delete') {
    return [{failure: refused('a physical interface cannot be deleted', 'Set its settings to null instead')}]
  }

  if (action === 'delete') {
    const users = [...final].filter(([other, values]) => needs(other, values).includes(name))
    return users.map(([user]) => ({failure: refused(`is used by ${user}`, `Change or delete ${user} too`)}))
  }

  if (action === 'create' && settings['type'] === 'bond' && !/^bond\d+$/.test(name)) {
    return [{failure: failure('invalid-parameter', 'the name of a bond must be like bond0')}]
  }

  const invalid: {key: string; failure: Failure}[] = []
  for (const key of change.keys) {
    const found = settings[key] === undefined ? undefined : keyFailure(change, key, final, isWritable)
    if (found !== undefined) invalid.push({key, failure: found})
  }

  return [...invalid, ...(action === 'update' ? losses(change) : [])]
}

/** Returns the node in a resource ID: `pve1/vmbr0` -> `pve1`. */
export const nodeOf = (id: string): string => id.slice(0, id.indexOf('/'))

/** The interfaces that must exist for this one. */
function needs(name: string, settings: Settings): string[] {
  const all = {...settings, ...impliedByName(name)}
  const keys = ['bridge_ports', 'slaves', 'ovs_bonds', 'vlan-raw-device']
  // The server creates the VLAN of a bridge port such as eno1.20 by itself.
  return keys.flatMap((key) => splitList(all[key]).filter((port) => key !== 'bridge_ports' || !/\.\d+$/.test(port)))
}

function keyFailure(
  {id, settings}: Change,
  key: string,
  final: ReadonlyMap<string, Settings>,
  isWritable: (key: string) => boolean,
): Failure | undefined {
  const name = interfaceName(id)
  const value = settings[key]
  if (DERIVED_KEYS.includes(key) || key === 'comments6') {
    return failure('invalid-parameter', 'is not a setting', {hint: 'Use address, address6 or comment'})
  }

  if (!isWritable(key)) return refused('cannot be set through the API', `Remove it from the file, or ${editOnNode(id)}`)

  const condition = CONDITIONS[key]
  if (condition !== undefined && value !== '0' && !condition.values.includes(String(settings[condition.key]))) {
    return failure('invalid-parameter', `needs ${condition.remedy}`)
  }

  const implied = impliedByName(name)[key]
  if (implied !== undefined && implied !== value) return failure('invalid-parameter', `contradicts the name ${name}`)

  const missing = needs(name, key === 'type' ? {} : {[key]: value ?? ''}).find((other) => !final.has(other))
  if (missing !== undefined && (key === 'type' || splitList(value).includes(missing))) {
    return failure('not-found', `the node has no interface ${missing}`)
  }

  for (const [other, values] of final) {
    if (other === name) continue
    if (key.startsWith('gateway') && values[key] !== undefined) {
      return refused(`${other} has a gateway, and a node can have only one`, `Set it to null on ${other}`)
    }

    const taken = PORT_KEYS.flatMap((list) => splitList(values[list])).find((port) => splitList(value).includes(port))
    if (PORT_KEYS.includes(key) && taken !== undefined) {
      return refused(`${taken} belongs to ${other}`, `Remove it from ${other} too`)
    }
  }

  return undefined
}

/** Reports settings that an update would silently drop. */
function losses({id, keys, settings}: Change): Objection[] {
  return droppedKeys(settings)
    .filter((key) => key.startsWith('gateway') || !keys.includes(key))
    .map((key) => {
      const message = `Proxmox VE would drop "${key}: ${[settings[key]].flat().join(', ')}" with this change`
      const path = key.startsWith('gateway') ? key : `options.${key}`
      return {failure: refused(message, `Set ${path} to null to accept that, or ${editOnNode(id)}`)}
    })
}

function editOnNode(id: string): string {
  return `edit /etc/network/interfaces on ${nodeOf(id)} and run: ifreload -a`
}
