import {compact} from '../compact.js'
import {defined} from '../defined.js'
import type {Guest, GuestStatus, GuestType} from '../guest.js'
import type {AddressSource, GuestAddress} from './address.js'
import {checkGuestName} from './name.js'

/**
 * A guest as Ansible and OpenSSH see it. Every text consists of letters, digits and `_.+-/@:`, so none can be a Jinja template,
 * an SSH directive, a pattern or a `%` token.
 */
export interface InventoryHost {
  /** Unique in the cluster; see `hostNames`. */
  readonly name: string
  readonly address: string
  readonly addressSource: AddressSource
  readonly user?: string
  readonly vmid: number
  readonly type: GuestType
  readonly status: GuestStatus
  readonly node?: string
  readonly pool?: string
  readonly tags: readonly string[]
}

const GROUP_KINDS = ['node', 'pool', 'status', 'tag', 'type'] as const

/** Names with a meaning of their own in Ansible. */
const RESERVED = ['all', 'ungrouped', 'localhost', 'localhost.localdomain']

/** Interfaces that can be on the real network without the MAC address of a configured NIC: bridges, bonds and passed-through NICs. */
const PHYSICAL = /^(?:(?:bond|br|em|eth|igb|igc|ix|vlan|vmbr)\d|en[opsx]|Ethernet)/

/** True for text with only safe characters, which covers all tags, pools and node names that Proxmox VE accepts. */
const isPlain = (text: string): boolean => /^[\w.+/-]+$/.test(text)

export const isUserName = (text: string): boolean => /^\w[\w.@-]{0,63}$/.test(text)

/**
 * The host name of each guest, by VMID. It is the guest's name in lower case if that is unique and not reserved, and otherwise
 * `NAME_VMID`. Guest names have no underscore, so a guest can neither take the host name of another one nor a group name.
 * @param guests all guests, so that a name does not depend on a selection
 * @param nodes names of the nodes, which no guest may take
 */
export function hostNames(guests: readonly Guest[], nodes: readonly string[]): Map<number, string> {
  const names = guests.map(({name}) => usableName(name))
  const uses = new Map<string | undefined, number>()
  for (const name of [...names, ...RESERVED, ...nodes.map((node) => node.toLowerCase())]) {
    uses.set(name, (uses.get(name) ?? 0) + 1)
  }

  return new Map(
    guests.map(({vmid}, index) => {
      const name = names[index]
      if (name !== undefined && uses.get(name) === 1) return [vmid, name]

      // `tag_101` would be the group of the tag "101".
      const stem = name === undefined || GROUP_KINDS.some((kind) => kind === name) ? 'guest' : name
      return [vmid, `${stem}_${vmid}`]
    }),
  )
}

function usableName(name: string | undefined): string | undefined {
  const looksLikeAddress = /^[\d.]+$/.test(name ?? '')
  return name === undefined || looksLikeAddress || checkGuestName(name).isErr() ? undefined : name.toLowerCase()
}

/**
 * The first address that other machines can probably reach. Tunnels can have any name, so an interface without a configured NIC
 * counts only if it looks physical.
 * @param addresses in the order of `chooseAddresses`
 */
export function reachableAddress(addresses: readonly GuestAddress[]): GuestAddress | undefined {
  return addresses.find(({interface: name = '', mac = '', net}) => {
    const hasMac = /[1-9A-F]/.test(mac)
    return net !== undefined || (hasMac && PHYSICAL.test(name))
  })
}

/** Omits a user, node, pool or tag that has unsafe characters. */
export function hostOf(
  guest: Guest,
  name: string,
  {address, source}: GuestAddress,
  user: string | undefined,
): InventoryHost {
  const {node, pool, status, tags, type, vmid} = guest
  return defined({
    name,
    address,
    addressSource: source,
    user: user !== undefined && isUserName(user) ? user : undefined,
    vmid,
    type,
    status,
    node: isPlain(node) ? node : undefined,
    pool: pool !== undefined && isPlain(pool) ? pool : undefined,
    tags: [...new Set(tags.filter(isPlain))].sort(),
  })
}

/** The Ansible groups of a host, e.g. `tag_production`. */
export function groupsOf({node, pool, status, tags, type}: InventoryHost): string[] {
  const values = {node: [node], pool: [pool], status: [status], tag: tags, type: [type]}
  return GROUP_KINDS.flatMap((kind) => compact(values[kind]).map((value) => `${kind}_${groupWord(value)}`))
}

/** Ansible allows only letters, digits and underscores. The encoding is reversible, so `a_b`, `a-b` and `a.b` stay three groups. */
function groupWord(value: string): string {
  const isAlphanumeric = (index: number): boolean => /[a-z\d]/i.test(value.charAt(index))
  return value.replaceAll(/[^a-z\d]/gi, (character: string, index: number) => {
    const isSeparator = isAlphanumeric(index - 1) && isAlphanumeric(index + 1)
    if (isSeparator && character === '_') return '_'
    if (isSeparator && character === '-') return '__'
    return `___${character.codePointAt(0)?.toString(16)}_`
  })
}
