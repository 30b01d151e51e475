import {described, optional} from '../../../domain/described.js'
import {parseIp} from '../../../domain/text/ip-address.js'
import type {CheckKind, CheckWith} from '../../core/drivers/check.js'
import {cannotCheck, checkFailed} from '../../core/settings/check-outcome.js'
import {hostName, text} from '../../core/settings/fields.js'
import {describeSocketError, socketProblem} from './socket.js'

const settings = {
  name: described(hostName, 'DNS name to resolve.'),
  server: optional(hostName, 'IP address of the DNS server to query. Default: the DNS server of this machine.'),
  address: optional(text, 'IP address that the DNS response must contain. Default: any IPv4 address.'),
}
type DnsCheck = CheckWith<typeof settings>

/** An IPv6 address has several spellings. */
const canonical = (address: string): string => parseIp(address)?.value.toString() ?? address

export const dns: CheckKind = {
  type: 'dns',
  description: 'The health check passes if a DNS name resolves.',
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
      return address === undefined || found.some((other) => canonical(other) === canonical(address))
        ? undefined
        : checkFailed(`${name} resolves to ${found.join(', ')} instead of ${address}`)
    } catch (error) {
      const {code} = error as NodeJS.ErrnoException
      return code === 'ERR_INVALID_IP_ADDRESS'
        ? cannotCheck(`the DNS server must be an IP address, not ${server}`)
        : socketProblem(error as Error, `${name} ${describeSocketError(error as Error)}`)
    }
  },
}
