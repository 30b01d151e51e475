import {normalizeEndpoint} from '../text/fingerprint.js'
import {isLoopbackHost} from './simulation.js'

/**
 * Returns the API endpoint of the node with this IP address. Nodes report no port. Only the simulator's nodes, which
 * are on loopback, have another than the default.
 * @param via an endpoint of the same cluster
 */
export function nodeEndpoint(ip: string, via: string | undefined): string | undefined {
  const host = ip.includes(':') ? `[${ip}]` : ip
  const known = URL.parse(via ?? '')
  const sharesPort = known !== null && isLoopbackHost(known.hostname) && isLoopbackHost(ip)
  const port = sharesPort ? known.port || '443' : '8006'
  return normalizeEndpoint(`https://${host}:${port}`)
}
