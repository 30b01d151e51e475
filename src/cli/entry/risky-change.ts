import {fillPath, type EntryKind, type Place} from '../../domain/entry/kind.js'
import {ALIAS, FIREWALL_OPTIONS, INTERFACE, RULE, SUBNET, VNET, ZONE} from '../../domain/entry/network.js'
import {CLUSTER_FIREWALL} from '../../domain/resource/firewall/format.js'
import {itemKey, RULES} from '../../domain/resource/firewall/items.js'
import {splitList} from '../../domain/resource/settings.js'
import type {EntryPreview} from '../../services/entry/entries.js'
import type {ChangingResource} from '../../services/resource/revert.js'
import type {RiskyChange} from './undoable-command.js'

/**
 * Describes the change of a network entry, or of a firewall entry of the cluster or a node, as the change of a resource.
 * @param name of the entry; for a subnet, its address
 */
export function riskyChangeOf(kind: EntryKind, place: Place, name: string, preview: EntryPreview): RiskyChange {
  const entry = `${kind.noun} ${name}`.trim()
  return {
    title: `${preview.action} ${entry} in ${fillPath(place.base + kind.path, place.values)}`,
    targets: [targetOf(kind, place, name, preview)],
    isAtomic: true,
  }
}

function targetOf(kind: EntryKind, {values}: Place, name: string, {parameters = {}}: EntryPreview): ChangingResource {
  const {group, name: set = name, node, vnet} = values
  if (kind === INTERFACE) return {kind: 'interface', id: `${String(node)}/${name}`}
  if (kind === ZONE) return {kind: 'sdn-zone', id: name}
  if (kind === VNET) return {kind: 'sdn-vnet', id: name}
  if (kind === SUBNET) return {kind: 'sdn-subnet', id: `${String(vnet)}/${name}`}

  const firewall = {kind: 'firewall', id: node === undefined ? CLUSTER_FIREWALL : `node/${String(node)}`}
  const {delete: removed, ...options} = parameters
  if (kind === FIREWALL_OPTIONS) return {...firewall, keys: [...Object.keys(options), ...splitList(removed)]}
  if (kind === RULE) return {...firewall, keys: [group === undefined ? RULES : itemKey('group', String(group))]}
  return {...firewall, keys: [kind === ALIAS ? itemKey('alias', name) : itemKey('ipset', String(set))]}
}
