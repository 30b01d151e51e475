/** What happens to the gateway of a network interface when its address changes. VMs and containers share the rule. */

import {contains, parseCidr, parseIp} from '../text/ip-address.js'
import {parsePropertyString} from '../text/property-string.js'

/** The parts of a container's `netN` or of a VM's `ipconfigN`, by their API names. */
type Parts = ReadonlyMap<string, string | undefined>
type Config = Readonly<Record<string, unknown>>

const FAMILIES = [
  {address: 'ip', gateway: 'gw', name: 'gateway'},
  {address: 'ip6', gateway: 'gw6', name: 'gateway6'},
] as const

type Family = (typeof FAMILIES)[number]

/**
 * Returns the gateways (`gw`, `gw6`) to remove from an interface, because its address is no longer static or has left
 * their network. A gateway among the changes always stays.
 * @param changes the parts that the user gave. An undefined value removes the part
 */
export function staleGateways(before: Parts, changes: Parts): string[] {
  const affected = FAMILIES.filter(({address, gateway}) => changes.has(address) && !changes.has(gateway))
  const stale = affected.filter(
    (family) => !isStatic(changes.get(family.address)) || leavesGateway(before, changes, family),
  )
  return stale.map(({gateway}) => gateway)
}

/**
 * Returns a warning for each interface that moves to another network and is left without a gateway.
 * @param after the guest's new options. Those that do not change may be absent
 */
export function gatewayWarnings(before: Config, after: Config): string[] {
  const warnings: string[] = []
  for (const key of Object.keys(after).filter((option) => /^(?:net|ipconfig)\d+$/.test(option))) {
    const oldParts = parsePropertyString(String(before[key] ?? ''))
    const newParts = parsePropertyString(String(after[key] ?? ''))
    for (const family of FAMILIES) {
      const {address, gateway, name} = family
      if (newParts.has(gateway) || !leavesGateway(oldParts, newParts, family)) continue

      const nic = key.replace('ipconfig', 'net')
      const cidr = newParts.get(address)
      const loss = `${nic} loses its gateway ${oldParts.get(gateway)}`
      let advice = `Set a new one with --${name}`
      // For a VM, that flag alone means net0.
      if (/^ipconfig[1-9]/.test(key)) {
        advice += ` and --${address} ${nic}=${cidr}, or with --${address} ${nic}=${cidr},gw=ADDRESS`
      }

      warnings.push(`${loss}, which is outside the network of ${cidr}. ${advice}`)
    }
  }

  return warnings
}

/** A gateway that was already outside the old network is deliberate, like `fe80::1` or the router of a /32 address. */
function leavesGateway(before: Parts, after: Parts, {address, gateway}: Family): boolean {
  const router = parseIp(before.get(gateway) ?? '')
  const oldNetwork = parseCidr(before.get(address) ?? '')
  const newNetwork = parseCidr(after.get(address) ?? '')
  if (router === undefined || oldNetwork === undefined || newNetwork === undefined) return false
  return contains(oldNetwork, router) && !contains(newNetwork, router)
}

function isStatic(address: string | undefined): boolean {
  return address?.includes('/') === true
}
