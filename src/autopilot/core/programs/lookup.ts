import type {LookupAddress} from 'node:dns'
import type {Resolver} from 'node:dns/promises'
import fs from 'node:fs'
import {isIP, type LookupFunction} from 'node:net'
import {withTimeLimit} from '../../../domain/time/time-limit.js'

/**
 * Returns a DNS lookup function that does not use Node's pool of four threads. With Node's own lookup, an internet
 * outage blocks all four threads, and health checks of local hosts fail too.
 * @param hosts the contents of `/etc/hosts`, whose names take precedence
 */
export function lookupWith(resolver: Pick<Resolver, 'resolve4' | 'resolve6'>, hosts: string): LookupFunction {
  return (name, {all}, done) => {
    const listed = addressesIn(hosts, name)
    const found = listed.length > 0 ? Promise.resolve(listed) : resolved(resolver, name)
    found.then(
      (addresses) => (all ? done(null, addresses) : done(null, addresses[0]?.address ?? '', addresses[0]?.family)),
      (error: NodeJS.ErrnoException) => done(error, ''),
    )
  }
}

/**
 * Returns a DNS lookup function for public host names only. It does not support mDNS or search domains, which local
 * names can require.
 */
export async function publicLookup(signal: AbortSignal): Promise<LookupFunction> {
  const dns = await import('node:dns/promises')
  const resolver = new dns.Resolver({timeout: 3000, tries: 2})
  signal.addEventListener('abort', () => resolver.cancel(), {once: true})
  return lookupWith(resolver, fs.existsSync('/etc/hosts') ? fs.readFileSync('/etc/hosts', 'utf8') : '')
}

/** A slow name server must not hold up a forecast. */
const PATIENCE_MS = 2000

/** Returns the addresses of a name in `/etc/hosts` or DNS, or the address itself. Returns none without a prompt answer. */
export async function addressesOf(name: string): Promise<string[]> {
  if (isIP(name) !== 0) return [name]

  return withTimeLimit(PATIENCE_MS, async (signal) => {
    const lookup = await publicLookup(signal)
    const found = await new Promise<LookupAddress[] | string>((resolve) => {
      lookup(name, {all: true}, (_error, addresses) => resolve(addresses))
    })
    return Array.isArray(found) ? found.map(({address}) => address) : []
  })
}

function addressesIn(hosts: string, name: string): LookupAddress[] {
  return hosts.split('\n').flatMap((line) => {
    const [address = '', ...names] = line.replace(/#.*/, '').trim().split(/\s+/)
    return names.includes(name) ? [{address, family: address.includes(':') ? 6 : 4}] : []
  })
}

async function resolved(resolver: Pick<Resolver, 'resolve4' | 'resolve6'>, name: string): Promise<LookupAddress[]> {
  const [v4, v6] = await Promise.allSettled([resolver.resolve4(name), resolver.resolve6(name)])
  if (v4.status === 'rejected' && v6.status === 'rejected') throw v4.reason
  return [
    ...(v4.status === 'fulfilled' ? v4.value.map((address) => ({address, family: 4})) : []),
    ...(v6.status === 'fulfilled' ? v6.value.map((address) => ({address, family: 6})) : []),
  ]
}
