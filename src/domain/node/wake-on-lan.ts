import {defined} from '../defined.js'
import {parsePropertyString} from '../text/property-string.js'

/** Where the Wake-on-LAN packet for a node goes. */
export interface WakeTarget {
  readonly mac: string
  /** An IPv4 address, usually a broadcast address. */
  readonly address: string
  readonly port: number
}

/** Proxmox VE sends its own packets there. */
const DEFAULT_TARGET = {address: '255.255.255.255', port: 9}

export const MAC_ADDRESS = /^[\da-f]{2}(?::[\da-f]{2}){5}$/i

/** Parses a node's option `wakeonlan`, e.g. `BC:24:11:00:00:01,broadcast-address=192.0.2.255`. */
export function parseWakeTarget(option: string): WakeTarget | undefined {
  const parts = parsePropertyString(option, {defaultKey: 'mac'})
  const mac = parts.get('mac') ?? ''
  if (!MAC_ADDRESS.test(mac)) return undefined
  return {mac, ...DEFAULT_TARGET, ...defined({address: parts.get('broadcast-address')})}
}

/** Six bytes of 0xFF, and the MAC address sixteen times. */
export function magicPacket(mac: string): Buffer {
  return Buffer.from('ff'.repeat(6) + mac.replaceAll(':', '').repeat(16), 'hex')
}
