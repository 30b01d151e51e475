import {ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../failure.js'
import type {Values} from './kind.js'

/**
 * The API names of the settings that any update of a network interface silently drops. Proxmox VE resets the methods to
 * `static` or `manual`, and drops the stanza of an address family without an address.
 * @param values of the interface with the update, by their API names
 */
export function droppedKeys(values: Values): string[] {
  const hasOnlyIpv6 = values['cidr'] === undefined && values['cidr6'] !== undefined
  const dropped = [
    ...['method', 'method6'].filter((key) => values[key] !== 'static' && values[key] !== 'manual'),
    ...(hasOnlyIpv6 ? ['gateway', 'options'] : []),
    ...(values['cidr6'] === undefined ? ['gateway6', 'options6'] : []),
  ]
  return dropped.filter((key) => values[key] !== undefined)
}

/** Fails with `refused` if an update would end DHCP without giving the interface a static address instead. */
export function checkKeepsAddress(row: Values, changes: Values): Result<void, Failure> {
  for (const [suffix, family] of [
    ['', 'IPv4'],
    ['6', 'IPv6'],
  ]) {
    if (row[`method${suffix}`] !== 'dhcp' || changes[`cidr${suffix}`] !== undefined) continue

    return fail(
      'refused',
      `any change through the API ends DHCP for ${family}, so the interface would lose its address`,
      {
        hint: `Give it a static address with --address${suffix}, or edit /etc/network/interfaces on the node`,
      },
    )
  }

  return ok()
}

/** Describes the loss of a setting that `droppedKeys` returned. */
export function lossWarning(key: string, value: unknown): string {
  if (key.startsWith('method') && value === 'dhcp') {
    const family = key === 'method' ? 'IPv4' : 'IPv6'
    return `this change ends DHCP for ${family}, so the interface loses its leased address`
  }

  return `Proxmox VE drops "${key}: ${[value].flat().join(', ')}" with this change`
}
