import {
  decodeItem,
  encodeItem,
  memberAddress,
  ruleText,
  sortedMembers,
  splitKey,
} from '../../../../domain/resource/firewall/items.js'
import {keyOf, type Desired} from '../../../../domain/resource/resource.js'
import {applyPatch, splitList, type Settings, type Value} from '../../../../domain/resource/settings.js'
import type {SavedResource} from './saved.js'

/**
 * Converts saved cluster resources to input for the `apply` command, merging those with the same ID. Applying the
 * result adds to existing lists, such as firewall rules, but removes nothing from them.
 */
export function toDesired(resources: readonly SavedResource[]): Desired[] {
  const byKey = new Map<string, SavedResource>()
  for (const resource of resources) {
    const earlier = byKey.get(keyOf(resource))?.settings ?? {}
    // Merge duplicates of the same cluster resource. Lists are combined, and for any other setting the first value
    // wins.
    const settings = applyPatch(resource.settings, withItemsOf(resource.kind, earlier, resource.settings, 'last'))
    byKey.set(keyOf(resource), {...resource, settings})
  }

  return [...byKey.values()].map(({id, kind, settings}) => ({
    kind,
    id,
    isAbsent: false,
    document: {kind},
    secrets: [],
    patch: (present) => withItemsOf(kind, settings, present, 'first'),
  }))
}

/**
 * Merges the list settings of two versions of a cluster resource, without duplicating items. The cluster's existing
 * firewall rules stay first, so that they keep their precedence.
 */
function withItemsOf(kind: string, settings: Settings, others: Settings, position: 'first' | 'last'): Settings {
  function merged(key: string, value: Value, other: Value): Value {
    if (kind === 'acl') {
      const roleOf = (text: string) => text.split(',')[0]
      const roles = [value].flat()
      return [...roles, ...[other].flat().filter((role) => !roles.map(roleOf).includes(roleOf(role)))]
    }

    if ((kind === 'pool' && key === 'storage') || (kind === 'user' && key === 'groups')) {
      return [...new Set(splitList([value, other].flat()))].sort().join(',')
    }

    const {type} = splitKey(key)
    if (kind !== 'firewall' || type === 'option' || type === 'alias') return value

    const item = decodeItem(value)
    const identify = type === 'ipset' ? memberAddress : ruleText
    // Restoring a firewall rule takes two steps: it is added as disabled, and then enabled. A killed recovery can leave
    // the rule disabled. Treat that as the same rule, so that it is not added twice.
    const unfinished = position === 'first' && type !== 'ipset' ? item.rows.map((row) => ({...row, enable: '0'})) : []
    const known = new Set([...item.rows, ...unfinished].map((row) => identify(row)))
    const added = decodeItem(other).rows.filter((row) => !known.has(identify(row)))
    const rows = position === 'first' ? [...added, ...item.rows] : [...item.rows, ...added]
    return encodeItem({...item, rows: type === 'ipset' ? sortedMembers(rows) : rows})
  }

  const entries = Object.entries(settings).map(([key, value = '']) => {
    const other = Object.hasOwn(others, key) ? others[key] : undefined
    return [key, other === undefined ? value : merged(key, value, other)]
  })
  return Object.fromEntries(entries) as Settings
}
