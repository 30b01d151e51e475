import type {GuestType} from '../guest.js'
import {
  contains,
  isLinkLocal,
  isLoopback,
  isUnicast,
  isUniqueLocal,
  parseCidr,
  parseIp,
  type Cidr,
  type IpFamily,
} from '../text/ip-address.js'
import {naturalOrder} from '../text/natural-order.js'
import {parsePropertyString} from '../text/property-string.js'

/** Where an address comes from: the guest agent of a VM, the interfaces of a running container, or static addresses in the configuration. */
export type AddressSource = 'agent' | 'config' | 'interfaces'

/** A NIC in the guest's configuration. */
export interface ConfiguredNic {
  /** Key of the NIC, e.g. `net0`. */
  readonly net: string
  readonly mac?: string
  /** Containers only: the interface's name inside. */
  readonly interface?: string
  /** Static addresses such as `192.0.2.5/24`, without `dhcp` and `auto`. */
  readonly addresses: readonly string[]
}

/** A network interface inside the guest. Addresses may have a prefix length. */
export interface GuestInterface {
  readonly name: string
  readonly mac?: string
  /** Key of the NIC, if known without comparing MAC addresses. */
  readonly net?: string
  readonly addresses: readonly string[]
}

export interface GuestAddress {
  /** Address without the prefix length. */
  readonly address: string
  readonly family: IpFamily
  readonly prefixLength?: number
  /** Name of the interface inside the guest. */
  readonly interface?: string
  /** MAC address in upper case, as in Proxmox VE. */
  readonly mac?: string
  /** Key of the NIC; absent for interfaces without one, such as a tunnel. */
  readonly net?: string
  readonly source: AddressSource
}

/** Limits which addresses of a guest are returned. */
export interface AddressFilter {
  /** Key of the NIC, e.g. `net0`. */
  readonly net?: string
  readonly cidr?: Cidr
  readonly family?: IpFamily
  /** Include 169.254.0.0/16 and fe80::/10, which are otherwise only returned if `cidr` contains them. */
  readonly linkLocal?: boolean
}

/** Interfaces that software in the guest creates for itself: bridges and virtual interfaces of containers, VMs and pod networks. */
const INTERNAL =
  /^(?:br-[\da-f]{6,}|cali[\da-f]|cbr\d|cilium|cni|crc|docker|dummy|flannel|fwbr|fwln|fwpr|ifb\d|kube-|lxcbr|lxdbr|nodelocaldns|podman|tap\d|veth|virbr|vmnet|vnet\d|weave)/i

/** The NICs in a guest's configuration, by number. */
export function parseNics(type: GuestType, config: Readonly<Record<string, unknown>>): ConfiguredNic[] {
  return Object.keys(config)
    .filter((key) => /^net\d+$/.test(key))
    .sort(naturalOrder)
    .map((net) => {
      const nic = parsePropertyString(String(config[net]))
      const ips = type === 'lxc' ? nic : parsePropertyString(String(config[`ipconfig${net.slice(3)}`] ?? ''))
      const mac = type === 'lxc' ? nic.get('hwaddr') : macOf(nic)
      const name = type === 'lxc' ? nic.get('name') : undefined
      return {
        net,
        ...(mac !== undefined && {mac: mac.toUpperCase()}),
        ...(name !== undefined && {interface: name}),
        addresses: ['ip', 'ip6'].map((key) => ips.get(key) ?? '').filter((ip) => parseCidr(ip) !== undefined),
      }
    })
}

/** The static addresses of the configuration, in the same form as interfaces reported by the guest. */
export function configuredInterfaces(nics: readonly ConfiguredNic[]): GuestInterface[] {
  return nics.map(({net, mac, addresses, interface: name}) => ({
    net,
    name: name ?? '',
    ...(mac !== undefined && {mac}),
    addresses,
  }))
}

/**
 * The addresses that match the filter, the most useful first: by the number of the NIC, IPv4 before IPv6, the one in the
 * settings before others, and public addresses before private ones. A floating /32 can move to another machine, so it
 * follows the guest's own addresses. Loopback addresses and interfaces of containers in the guest are never included. Interfaces without a NIC
 * (tunnels, or a changed MAC address) come last, unless the filter names a NIC.
 */
export function chooseAddresses(
  interfaces: readonly GuestInterface[],
  nics: readonly ConfiguredNic[],
  source: AddressSource,
  request: AddressFilter = {},
): GuestAddress[] {
  const netByMac = new Map(nics.flatMap(({mac, net}) => (mac === undefined ? [] : [[mac, net] as const])))
  const found = interfaces
    .flatMap((each) => addressesOf(each, netByMac, source))
    .filter((entry) => fits(entry, request))
  const configured = new Set(nics.flatMap(({addresses}) => addresses.map(comparable)))
  const rank = ({net, family, address, prefixLength}: GuestAddress): readonly number[] => {
    const isConfigured = configured.has(comparable(address))
    return [
      net === undefined ? 1 : 0,
      isLinkLocalText(address) ? 1 : 0,
      family === 4 && prefixLength === 32 && !isConfigured ? 1 : 0,
      Number(net?.slice(3) ?? 0),
      family,
      isConfigured ? 0 : 1,
      isSiteText(address) ? 1 : 0,
    ]
  }

  return found.sort((a, b) => compareRanks(rank(a), rank(b)))
}

/** The addresses that a guest has reported, or else its static ones. */
export function reportedOrConfigured(
  type: GuestType,
  config: Readonly<Record<string, unknown>>,
  reported: readonly GuestInterface[] | undefined,
): GuestAddress[] {
  const nics = parseNics(type, config)
  if (reported === undefined) return chooseAddresses(configuredInterfaces(nics), nics, 'config')
  return chooseAddresses(reported, nics, type === 'qemu' ? 'agent' : 'interfaces')
}

/** The same text for each spelling of an address, without its prefix length. */
function comparable(text: string): string {
  return String(parseIp(text.replace(/\/.*/s, ''))?.value)
}

function addressesOf(
  {name, mac: anyCase, net: known, addresses}: GuestInterface,
  netByMac: ReadonlyMap<string, string>,
  source: AddressSource,
): GuestAddress[] {
  const mac = anyCase?.toUpperCase()
  const net = known ?? (mac === undefined ? undefined : netByMac.get(mac))
  if (net === undefined && INTERNAL.test(name)) return []

  const usable: GuestAddress[] = []
  for (const text of addresses) {
    // The guest controls this text, and users paste it into commands. So only the parsed address is used, without its zone.
    const [written = '', prefix] = text.split('/')
    const ip = parseIp(written)
    if (ip === undefined || !isUnicast(ip) || isLoopback(ip)) continue

    usable.push({
      address: written.replace(/%.*$/s, ''),
      family: ip.family,
      ...(prefix !== undefined && /^\d{1,3}$/.test(prefix) && {prefixLength: Number(prefix)}),
      ...(name !== '' && {interface: name}),
      ...(mac !== undefined && {mac}),
      ...(net !== undefined && {net}),
      source,
    })
  }

  return usable
}

function fits({address, family, net}: GuestAddress, request: AddressFilter): boolean {
  const ip = parseIp(address)
  if (ip === undefined) return false
  if (request.net !== undefined && net !== request.net) return false
  if (request.family !== undefined && family !== request.family) return false
  if (request.cidr !== undefined && !contains(request.cidr, ip)) return false
  return !isLinkLocal(ip) || request.linkLocal === true || (request.cidr !== undefined && isLinkLocal(request.cidr))
}

function isLinkLocalText(address: string): boolean {
  const ip = parseIp(address)
  return ip !== undefined && isLinkLocal(ip)
}

function isSiteText(address: string): boolean {
  const ip = parseIp(address)
  return ip !== undefined && isUniqueLocal(ip)
}

function compareRanks(a: readonly number[], b: readonly number[]): number {
  for (const [index, value] of a.entries()) {
    const difference = value - (b[index] ?? 0)
    if (difference !== 0) return difference
  }

  return 0
}

/** The MAC address of a VM's NIC is the value of its model (`virtio=BC:24:…,bridge=…`) or of `macaddr`. */
function macOf(nic: ReadonlyMap<string, string>): string | undefined {
  const written = nic.get('macaddr')
  if (written !== undefined) return written
  return [...nic.values()].find((value) => /^[\dA-F]{2}(?::[\dA-F]{2}){5}$/i.test(value))
}
