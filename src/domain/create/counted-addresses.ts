import {ok, Result} from 'neverthrow'
import type {NetSpec} from '../device/net-spec.js'
import {fail, type Failure} from '../failure.js'
import type {CloudInitSpec} from '../guest-config/cloud-init.js'
import {addToIp, contains, parseCidr, parseIp} from '../text/ip-address.js'

/** The cloud-init settings of the VM that comes `offset` places after the first of a count. Fails like `countUpNic`. */
export function countUpCloudInit(spec: CloudInitSpec, offset: number): Result<CloudInitSpec, Failure> {
  const countUpEntry = (entry: string) => {
    const words = entry.split(/[,=]/).map((word) => word.trim())
    const address = words.find((word) => word.includes('/'))
    if (address === undefined) return ok(entry)
    return countUp(address, offset, [spec.gateway, spec.gateway6, ...words]).map((next) => entry.replace(address, next))
  }

  const countUpAll = (entries: readonly string[] = []) => Result.combine(entries.map((entry) => countUpEntry(entry)))
  return Result.combine([countUpAll(spec.ip), countUpAll(spec.ip6)]).map(([ip, ip6]) => ({
    ...spec,
    ...(spec.ip && {ip}),
    ...(spec.ip6 && {ip6}),
  }))
}

/**
 * The NIC of the container that comes `offset` places after the first of a count. Fails with `usage` if its address
 * would be outside of the subnet, the broadcast address or the gateway.
 */
export function countUpNic(nic: NetSpec, offset: number): Result<NetSpec, Failure> {
  const gateways = [nic.get('gw'), nic.get('gw6')]
  const entries = [...nic].map(([key, value]) => {
    const counted = key === 'ip' || key === 'ip6' ? countUp(value, offset, gateways) : ok<string, Failure>(value)
    return counted.map((next) => [key, next] as const)
  })
  return Result.combine(entries).map((counted) => new Map(counted))
}

/** Returns `dhcp` and invalid addresses unchanged. Fails like `countUpNic`. */
export function countUp(
  address: string,
  offset: number,
  gateways: readonly (string | undefined)[],
): Result<string, Failure> {
  const first = address.includes('/') ? parseCidr(address) : undefined
  if (first === undefined || offset === 0) return ok(address)

  const refuse = (reason: string) =>
    fail('usage', `--count: guest ${offset + 1}, counted from ${address}, would get ${reason}`, {
      hint: 'Start at another address, or create fewer guests',
      details: {field: 'count', address},
    })
  const next = addToIp(first, offset)
  if (!contains(first, next)) return refuse('an address outside of the subnet')

  const hasBroadcast = first.family === 4 && first.prefixLength < 31
  if (hasBroadcast && !contains(first, addToIp(next, 1))) return refuse('the broadcast address')

  const text = next.value.toString()
  if (gateways.some((gateway) => parseIp(gateway ?? '')?.value.toString() === text)) {
    return refuse(`the address of the gateway, ${text}`)
  }

  return ok(`${text}/${first.prefixLength}`)
}
