import type {LookupFunction} from 'node:net'
import os from 'node:os'

/**
 * Returns the socket options that resolve a host name quickly. For a `.local` name, macOS waits five seconds for an
 * IPv6 address that most hosts do not have, unless it is asked only for IPv4.
 */
export function lookupOptions(host: string): {lookup?: LookupFunction} {
  return os.platform() === 'darwin' && /\.local\.?$/i.test(host) ? {lookup: ipv4First} : {}
}

const ipv4First: LookupFunction = (name, options, done) => {
  void import('node:dns').then(({default: dns}) =>
    dns.lookup(name, {...options, family: 4}, (error, address, family) => {
      if (error) dns.lookup(name, options, done)
      else done(null, address, family)
    }),
  )
}
