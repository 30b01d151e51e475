import {defined} from '../../defined.js'
import {netValue, NIC_MODELS} from '../../device/net-spec.js'
import {dictionary} from '../../dictionary.js'
import {staleGateways} from '../../guest-config/gateway.js'
import type {GuestType} from '../../guest.js'
import {parsePropertyString} from '../../text/property-string.js'
import type {Field} from '../fields.js'
import {isDocument, type Document} from '../resource.js'
import type {Value} from '../settings.js'
import {slotPatch} from './disks.js'
import {mergeParts, partToFile, SLOTS, textOf, type Parts} from './values.js'

/** API names by their names in files, in the order of the export. All other parts have the same name in both. */
function namesFor(type: GuestType) {
  const mac = type === 'qemu' ? 'macaddr' : 'hwaddr'
  const addresses = {ip: 'ip', gateway: 'gw', ip6: 'ip6', gateway6: 'gw6'}
  return dictionary<string>({name: 'name', model: 'model', bridge: 'bridge', vlan: 'tag', mac, ...addresses})
}

export const isNetKey = (key: string): boolean => /^net(?:[12]?\d|3[01])$/.test(key)

/** The parts of a network interface. A VM's `virtio=MAC` becomes `model` and `macaddr`. */
export function parseNet(value: Value | undefined): Parts {
  const parts: Parts = new Map()
  for (const [name, text] of parsePropertyString(textOf(value), {defaultKey: 'model'})) {
    if ((NIC_MODELS as readonly string[]).includes(name)) parts.set('model', name).set('macaddr', text)
    else parts.set(name, text)
  }

  return parts
}

function netToFile(type: GuestType, value: Value): Document {
  const parts = parseNet(value)
  // The server adds the only possible type to every interface of a container.
  if (parts.get('type') === 'veth') parts.delete('type')

  const names = Object.entries(namesFor(type))
  const others = [...parts.keys()].filter((api) => !names.some(([, known]) => known === api)).sort()
  const all = [...names, ...others.map((api) => [api, api] as const)].filter(([, api]) => parts.has(api))
  return Object.fromEntries(all.map(([name, api]) => [name, partToFile(api, parts.get(api) ?? '')]))
}

/** Merges into the present value, because an interface that is sent without its MAC address gets a new one. */
function netToApi(type: GuestType, key: string, named: Document, present: Value | undefined): string {
  const names = namesFor(type)
  const parts = parseNet(present ?? (type === 'lxc' ? `name=${key.replace('net', 'eth')}` : ''))
  const given = Object.entries(named).map(([name, value]) => [names[name] ?? name, value] as const)
  const changes = new Map(given.map(([name, value]) => [name, String(value)]))
  // An exported file must apply without a change, even if the interface has both DHCP and a gateway.
  for (const address of ['ip', 'ip6']) {
    if (changes.get(address) === parts.get(address)) changes.delete(address)
  }

  for (const stale of staleGateways(parts, changes)) parts.delete(stale)

  mergeParts(parts, Object.fromEntries(given))
  return netValue(parts, type)
}

export function netsField(type: GuestType, description: string): Field {
  return {
    schema: SLOTS,
    description,
    toFile: (key, value) => (isNetKey(key) ? {[key]: netToFile(type, value)} : undefined),
    toApi: (slots, present, {bridge, gateway, gateway6}) =>
      slotPatch(slots, (key, named) => {
        // A gateway at the top of the file must survive a new address under `nets`.
        const gateways = key === 'net0' ? defined({gateway, gateway6}) : {}
        const defaults = present[key] === undefined ? defined({bridge}) : gateways
        return netToApi(type, key, {...defaults, ...named}, present[key])
      }),
  }
}

/** A key at the top of a file that stands for one part of `net0`. */
export function firstNetField(type: GuestType, name: string, schema: Field['schema'], description: string): Field {
  return {
    schema,
    description,
    toApi(value, {net0}, {nets}) {
      // With `nets`, these keys are only defaults for new interfaces. A container's `firewall` can also be its rules.
      const isDefault = nets !== undefined && (!isDocument(nets) || name === 'bridge' || net0 === undefined)
      if (isDefault || isDocument(value) || (net0 === undefined && (value === null || value === false))) return {}
      return {net0: netToApi(type, 'net0', {[name]: value}, net0)}
    },
  }
}
