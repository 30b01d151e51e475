import type {LookupFunction} from 'node:net'
import os from 'node:os'
import {withTimeLimit} from '../domain/time/time-limit.js'

/** A resolver waits five seconds for a missing answer, and then asks once more. */
const LOOKUP_MS = 12_000

/**
 * Returns the socket options that resolve a host name quickly. For a `.local` name, macOS waits five seconds for an
 * IPv6 address that most hosts do not have, unless it is asked only for IPv4.
 */
export function lookupOptions(host: string): {lookup?: LookupFunction} {
  return os.platform() === 'darwin' && /\.local\.?$/i.test(host) ? {lookup: ipv4First} : {}
}

/** Returns the IP addresses of a host name or address; none if the lookup fails, times out or is aborted. */
export async function resolveHost(host: string, signal?: AbortSignal): Promise<string[]> {
  const lookup: LookupFunction = lookupOptions(host).lookup ?? (await import('node:dns')).default.lookup
  const ask = (stop: AbortSignal) =>
    new Promise<string[]>((done) => {
      stop.addEventListener('abort', () => done([]))
      lookup(host, {all: true}, (_error, found) => done(Array.isArray(found) ? found.map(({address}) => address) : []))
    })
  return withTimeLimit(LOOKUP_MS, ask, signal)
}

const ipv4First: LookupFunction = (name, options, done) => {
  void import('node:dns').then(({default: dns}) =>
    dns.lookup(name, {...options, family: 4}, (error, address, family) => {
      if (error) dns.lookup(name, options, done)
      else done(null, address, family)
    }),
  )
}
