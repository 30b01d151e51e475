const isIPv4 = (address: string): boolean => !address.includes(':')

/** The bits of a valid IPv4 or IPv6 address, as text. */
export function bits(address: string): string {
  if (isIPv4(address)) {
    return address
      .split('.')
      .map((octet) => Number(octet).toString(2).padStart(8, '0'))
      .join('')
  }
  const plain = address.replace(/(\d+)\.(\d+)\.(\d+)\.(\d+)$/, (_, ...octets: string[]) => {
    const [a, b, c, d] = octets.map(Number) as [number, number, number, number]
    return `${(a * 256 + b).toString(16)}:${(c * 256 + d).toString(16)}`
  })
  const [head = '', tail] = plain.split('::')
  const first = head === '' ? [] : head.split(':')
  const last = tail === undefined || tail === '' ? [] : tail.split(':')
  const middle = tail === undefined ? [] : Array.from({length: 8 - first.length - last.length}, () => '0')
  return [...first, ...middle, ...last]
    .map((group) => Number.parseInt(group, 16).toString(2).padStart(16, '0'))
    .join('')
}

/** The network of a valid address with a prefix length: `10.1.0.0/24` for `10.1.0.5/24` (`clean_cidr` in pve-firewall). */
export function withoutHostBits(cidr: string): string {
  const [address = '', prefix] = cidr.split('/')
  if (prefix === undefined) return cidr
  const all = bits(address)
  const network = all.slice(0, Number(prefix)).padEnd(all.length, '0')
  const groups = network.match(isIPv4(address) ? /.{8}/g : /.{16}/g)!.map((group) => Number.parseInt(group, 2))
  if (isIPv4(address)) return `${groups.join('.')}/${prefix}`
  // A URL has the shortest form of an IPv6 address.
  const {hostname} = new URL(`http://[${groups.map((group) => group.toString(16)).join(':')}]`)
  return `${hostname.slice(1, -1)}/${prefix}`
}

/** Returns an address as Proxmox VE stores it: a single host has no prefix length. */
export function storedAddress(cidr: string): string {
  return cidr.replace(cidr.includes(':') ? /\/128$/ : /\/32$/, '')
}
