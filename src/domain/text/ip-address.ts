import ipaddr from 'ipaddr.js'

export type IpFamily = 4 | 6

export interface IpAddress {
  readonly family: IpFamily
  readonly value: ipaddr.IPv4 | ipaddr.IPv6
}

export interface Cidr extends IpAddress {
  readonly prefixLength: number
}

/**
 * Parses `192.0.2.1`, `2001:db8::1` or `fe80::1%eth0` (the zone is dropped). Returns undefined for anything else,
 * including octal, hexadecimal and short IPv4 forms, on whose meaning programs disagree.
 */
export function parseIp(text: string): IpAddress | undefined {
  const address = text.replace(/%.*$/s, '')
  if (!/^[\da-f:.]{2,45}$/i.test(address)) return undefined
  if (!address.includes(':')) {
    return ipaddr.IPv4.isValidFourPartDecimal(text) ? {family: 4, value: ipaddr.IPv4.parse(text)} : undefined
  }

  // ipaddr.js has no strict mode for IPv6, and reads `::1.2.3.4` as `::ffff:1.2.3.4`. The URL parser gets both right.
  const url = `http://[${address}]`
  return URL.canParse(url) ? {family: 6, value: ipaddr.IPv6.parse(new URL(url).hostname.slice(1, -1))} : undefined
}

/** Parses `192.0.2.0/24`, or a single address; undefined for any other text. */
export function parseCidr(text: string): Cidr | undefined {
  const [address = '', prefix, ...rest] = text.split('/')
  const ip = parseIp(address)
  if (ip === undefined || rest.length > 0) return undefined
  if (prefix === undefined) return {...ip, prefixLength: bitsOf(ip.family)}

  const prefixLength = /^\d{1,3}$/.test(prefix) ? Number(prefix) : Number.NaN
  return prefixLength <= bitsOf(ip.family) ? {...ip, prefixLength} : undefined
}

/** Ignores the host bits of the network. */
export function contains(network: Cidr, {family, value}: IpAddress): boolean {
  return family === network.family && value.match(network.value, network.prefixLength)
}

/** Returns the address that comes `offset` places later. The last address of a family is followed by the first. */
export function addToIp({family, value}: IpAddress, offset: number): IpAddress {
  const bytes = value.toByteArray()
  let carry = offset
  for (let index = bytes.length - 1; index >= 0; index--) {
    const sum = bytes[index]! + carry
    bytes[index] = sum % 256
    carry = Math.floor(sum / 256)
  }

  return {family, value: ipaddr.fromByteArray(bytes)}
}

/** Returns the first address of a network in its shortest form: `10.1.0.0` for `10.1.0.5/24`. */
export function networkAddress({family, prefixLength, value}: Cidr): string {
  const type = family === 4 ? ipaddr.IPv4 : ipaddr.IPv6
  return type.networkAddressFromCIDR(`${value.toString()}/${prefixLength}`).toString()
}

/** Returns the IPv4 netmask for a prefix length from 0 to 32: `255.255.255.0` for 24. */
export function netmask(prefixLength: number): string {
  return ipaddr.IPv4.subnetMaskFromPrefixLength(prefixLength).toString()
}

/** 127.0.0.0/8 and ::1. */
export const isLoopback = ({value}: IpAddress): boolean => value.range() === 'loopback'
/** 169.254.0.0/16 and fe80::/10, which are only valid within one network segment. */
export const isLinkLocal = ({value}: IpAddress): boolean => value.range() === 'linkLocal'
/** Private IPv6 addresses, fc00::/7. */
export const isUniqueLocal = ({value}: IpAddress): boolean => value.range() === 'uniqueLocal'

const PRIVATE_RANGES = new Set(['carrierGradeNat', 'linkLocal', 'loopback', 'private', 'uniqueLocal'])
/** True for addresses that the internet does not route. Tailscale uses the range of carrier-grade NAT. */
export const isPrivate = ({value}: IpAddress): boolean => PRIVATE_RANGES.has(value.range())

const NOT_UNICAST = ['0.0.0.0/8', '224.0.0.0/3', '::/128', '::ffff:0:0/96', 'ff00::/8']
/** True for addresses that a single machine can have: not 0.0.0.0, `::`, multicast, broadcast or IPv4-mapped (`::ffff:127.0.0.1`). */
export const isUnicast = (ip: IpAddress): boolean => !NOT_UNICAST.some((network) => contains(parseCidr(network)!, ip))

/** Returns the length of an address in bits. */
export function bitsOf(family: IpFamily): number {
  return family === 4 ? 32 : 128
}
