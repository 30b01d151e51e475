import {networkAddress, parseCidr} from '../text/ip-address.js'

/** Returns `10.1.0.0/24` for `10.1.0.5/24` (`clean_cidr` in pve-firewall). Text that is no network stays unchanged. */
export function withoutHostBits(cidr: string): string {
  const network = /^[^%]+\//.test(cidr) ? parseCidr(cidr) : undefined
  return network === undefined ? cidr : `${networkAddress(network)}/${network.prefixLength}`
}

/** Returns an address as Proxmox VE stores it: a single host has no prefix length. */
export function storedAddress(cidr: string): string {
  return cidr.replace(cidr.includes(':') ? /\/128$/ : /\/32$/, '')
}
