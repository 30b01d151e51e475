/** A guest's firewall rules work only if the firewall is on for the cluster, for the guest and for the NIC. */

import {compact} from '../compact.js'
import type {Values} from '../entry/kind.js'
import {commandTopic, type GuestType} from '../guest.js'
import {homelab, prose, type Advice, type Prose} from '../text/advice.js'
import type {NicLine} from './nics.js'

/** A disabled firewall that makes rules ineffective. */
export interface FirewallGap {
  readonly missing: 'cluster' | 'guest' | 'nic'
  /** The key of the NIC, if its firewall is the one that is off. */
  readonly nic?: string
  readonly message: string
  /** The command that enables the firewall. */
  readonly fix: Advice
}

/** The switches that a guest's rules depend on. */
export interface FirewallSwitches {
  readonly nics: readonly Pick<NicLine, 'firewall' | 'key'>[]
  readonly isGuestOn: boolean
  /** Undefined if the login may not read it. */
  readonly isClusterOn: boolean | undefined
}

export const CLUSTER_GAP: FirewallGap = {
  missing: 'cluster',
  message: 'the firewall of the cluster is off',
  fix: homelab`proxmox firewall options set --enabled`,
}

/** True for a rule, by its API names, that is not disabled. */
export function isEnabledRule({enable}: Values): boolean {
  return Number(enable ?? 0) > 0
}

/**
 * Returns the disabled firewalls that keep enabled rules from working, from the NICs to the cluster.
 * @param guest `name` is what commands call the guest
 * @param rules by their API names. A rule with `iface` depends only on that NIC
 */
export function firewallGaps(
  {name, type}: {readonly name: string; readonly type: GuestType},
  {isClusterOn, isGuestOn, nics}: FirewallSwitches,
  rules: readonly Values[],
): FirewallGap[] {
  const enabled = rules.filter(isEnabledRule)
  if (enabled.length === 0) return []

  const unfiltered = nics.filter(({firewall, key}) => !firewall && enabled.some(({iface = key}) => iface === key))
  return compact<FirewallGap>([
    ...unfiltered.map(({key}): FirewallGap => ({
      missing: 'nic',
      nic: key,
      message: `the firewall is off for ${key} of ${name}`,
      fix: homelab`proxmox ${commandTopic(type)} nic set ${name} ${key} --firewall`,
    })),
    !isGuestOn && {
      missing: 'guest',
      message: `the firewall of ${name} is off`,
      fix: homelab`proxmox firewall options set --guest ${name} --enabled`,
    },
    isClusterOn === false && CLUSTER_GAP,
  ])
}

/** One warning for each gap, with the command that closes it. */
export function gapWarnings(gaps: readonly FirewallGap[]): Prose[] {
  return gaps.map(({fix, message}) => prose`rules are not in effect, because ${message}. To enable it: ${fix}`)
}
