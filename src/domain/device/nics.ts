import {ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../failure.js'
import {hasSetting, pendingMark, settingKeys, type GuestSettings, type PendingMark} from '../guest-config/pending.js'
import {guestLabel, type Guest, type GuestType} from '../guest.js'
import {homelab, prose} from '../text/advice.js'
import {naturalOrder} from '../text/natural-order.js'
import {splitPropertyString} from '../text/property-string.js'
import {closest} from '../text/suggest.js'
import {NIC_MODELS, type NetSpec} from './net-spec.js'

/** A NIC in the configuration of a VM or container. */
export interface NicLine {
  readonly key: string
  /** VMs only: the model that QEMU emulates. */
  readonly model?: string
  /** Containers only: the name of the interface inside, e.g. `eth0`. */
  readonly interface?: string
  readonly mac?: string
  readonly bridge?: string
  /** Proxmox VE calls it `tag`. */
  readonly vlan?: number
  /** Allowed VLANs of tagged traffic, e.g. `10;20-25`. */
  readonly trunks?: string
  readonly firewall: boolean
  /** True if the NIC is disconnected. */
  readonly linkDown: boolean
  /** Bandwidth limit in MB/s. */
  readonly rateMegabytesPerSecond?: number
  readonly mtu?: number
  readonly queues?: number
  /** Containers only: `dhcp`, `manual`, or an address with its prefix length. */
  readonly ip?: string
  readonly gateway?: string
  readonly ip6?: string
  readonly gateway6?: string
}

export interface GuestNic extends NicLine {
  /** The change that the next start of the guest will make, if any. */
  readonly pending?: PendingMark
  /** The NIC after the pending change. */
  readonly next?: NicLine
}

/** Maximum number of NICs of a guest. */
const NICS = 32

/** The options of a `netN` value by their names in Proxmox VE; a VM's model and MAC address are `model` and `macaddr`. */
export function netOptions(type: GuestType, value: string): Map<string, string> {
  const options = new Map<string, string>()
  for (const {key, value: text} of splitPropertyString(value)) {
    const name = key ?? text
    if (type === 'qemu' && (NIC_MODELS as readonly string[]).includes(name)) {
      options.set('model', name)
      if (key !== undefined) options.set('macaddr', text)
    } else {
      options.set(key ?? '', text)
    }
  }

  return options
}

export function readNic(type: GuestType, key: string, value: string): NicLine {
  const options = netOptions(type, value)
  const text = (name: string, as: string) => (options.has(name) ? {[as]: options.get(name)} : {})
  const number = (name: string, as: string) => (options.has(name) ? {[as]: Number(options.get(name))} : {})
  return {
    key,
    ...text('model', 'model'),
    ...text('name', 'interface'),
    ...text(type === 'qemu' ? 'macaddr' : 'hwaddr', 'mac'),
    ...text('bridge', 'bridge'),
    ...number('tag', 'vlan'),
    ...text('trunks', 'trunks'),
    firewall: options.get('firewall') === '1',
    linkDown: options.get('link_down') === '1',
    ...number('rate', 'rateMegabytesPerSecond'),
    ...number('mtu', 'mtu'),
    ...number('queues', 'queues'),
    ...text('ip', 'ip'),
    ...text('gw', 'gateway'),
    ...text('ip6', 'ip6'),
    ...text('gw6', 'gateway6'),
  }
}

export function nicsOf(type: GuestType, settings: GuestSettings): GuestNic[] {
  return settingKeys(settings)
    .filter((key) => /^net\d+$/.test(key))
    .sort(naturalOrder)
    .map((key) => nicAt(type, settings, key))
    .filter((nic) => nic !== undefined)
}

/** The NIC with this key, current or pending; undefined if there is none. */
export function nicAt(type: GuestType, settings: GuestSettings, key: string): GuestNic | undefined {
  const value = settings.now[key] ?? settings.next[key]
  if (value === undefined || !/^net\d+$/.test(key)) return undefined

  const pending = pendingMark(settings, key)
  return {
    ...readNic(type, key, value),
    ...(pending !== undefined && {pending}),
    ...(pending === 'change' && {next: readNic(type, key, settings.next[key] ?? '')}),
  }
}

/** The NIC with this key, or a `not-found` failure that lists the existing NICs. */
export function requireNic(guest: Guest, settings: GuestSettings, key: string): Result<GuestNic, Failure> {
  const nic = nicAt(guest.type, settings, key)
  if (nic !== undefined) return ok(nic)

  const keys = nicsOf(guest.type, settings).map((nic) => nic.key)
  const near = closest(key, keys)
  return fail('not-found', `${guestLabel(guest)} has no NIC "${key}"`, {
    isDefinite: true,
    hint: `${near === undefined ? '' : `Did you mean "${near}"? `}It has: ${keys.join(', ') || 'none'}`,
    details: {nic: key, nics: keys},
  })
}

/** Returns the first free NIC key, e.g. `net1`. Fails with `no-capacity` if all are in use. */
export function freeNic(guest: Guest, settings: GuestSettings): Result<string, Failure> {
  for (let index = 0; index < NICS; index++) if (!hasSetting(settings, `net${index}`)) return ok(`net${index}`)
  return fail('no-capacity', `${guestLabel(guest)} already has ${NICS} NICs, the maximum`, {
    hint: prose`Remove one first: ${homelab`proxmox vm nic remove`}`,
  })
}

/** The first `ethN` that is not the name of an interface in the container. */
export function freeInterface(settings: GuestSettings): string {
  const names = new Set(nicsOf('lxc', settings).flatMap((nic) => [nic.interface, nic.next?.interface]))
  let index = 0
  while (names.has(`eth${index}`)) index++
  return `eth${index}`
}

/**
 * Replaces some options of a NIC; undefined removes an option. All other options are kept, including the MAC address.
 */
export function withNetOptions(
  options: NetSpec,
  changes: Readonly<Record<string, string | undefined>>,
): Map<string, string> {
  const changed = new Map(options)
  for (const [name, value] of Object.entries(changes)) {
    if (value === undefined) changed.delete(name)
    else changed.set(name, value)
  }

  return changed
}
