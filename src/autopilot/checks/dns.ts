import * as z from 'zod/mini'
import {described, hostName, text} from '../settings/fields.js'
import {CANNOT_CHECK} from '../settings/health-check.js'
import type {CheckKind, CheckWith} from './kind.js'
import {words} from './socket.js'

const settings = {
  name: hostName,
  server: z.optional(described(hostName, 'Address of the server; by default that of this computer.')),
  address: z.optional(described(text, 'Address that must be in the answer.')),
}
type DnsCheck = CheckWith<typeof settings>

export const dns: CheckKind = {
  type: 'dns',
  settings,
  serverOf: ({server = 'the default DNS server'}: DnsCheck) => server.replace(/^([\d.]+|\[.*\]):\d+$/, '$1'),
  targetOf: ({name}: DnsCheck) => name,
  async find({address, name, server, timeoutMs}: DnsCheck, {signal}) {
    const {Resolver} = await import('node:dns/promises')
    const resolver = new Resolver({timeout: Math.ceil(timeoutMs / 2), tries: 2})
    signal.addEventListener('abort', () => resolver.cancel(), {once: true})
    try {
      if (server !== undefined) resolver.setServers([server])
      const found = await (address?.includes(':') ? resolver.resolve6(name) : resolver.resolve4(name))
      return address === undefined || found.includes(address)
        ? undefined
        : `${name} has the address ${found.join(', ')}`
    } catch (error) {
      const {code} = error as NodeJS.ErrnoException
      return code === 'ERR_INVALID_IP_ADDRESS'
        ? `${CANNOT_CHECK}server must be an IP address, not ${server}`
        : `${name} ${words(error as Error)}`
    }
  },
}
