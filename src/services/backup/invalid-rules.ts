import {RULE} from '../../domain/entry/network.js'
import {guestLabel, type Guest} from '../../domain/guest.js'
import {homelab, prose, type Prose} from '../../domain/text/advice.js'
import {EntryRepository} from '../../repositories/entry.js'
import type {Pve} from '../../repositories/pve.js'

/**
 * Warns of each firewall rule of a restored guest that the server reports as invalid. A backup has the guest's rules,
 * but not the cluster's aliases and IP sets that they use. Returns nothing if the rules cannot be read.
 */
export async function invalidRuleWarnings(pve: Pve, guest: Guest): Promise<Prose[]> {
  const {node, type, vmid} = guest
  const place = {base: `/nodes/{node}/${type}/{vmid}/firewall/rules`, values: {node, vmid: String(vmid)}}
  const rules = await pve.repository(EntryRepository).list(RULE, place).unwrapOr([])
  const warnings: Prose[] = []
  for (const {entry, row} of rules) {
    const {errors} = entry
    if (!Array.isArray(errors) || errors.length === 0) continue

    const problem = `firewall rule ${Number(row['pos'])} of ${guestLabel(guest)} is invalid (${errors.join('; ')})`
    warnings.push(prose`${problem}. To list the rules: ${homelab`proxmox firewall rule list --guest ${vmid}`}`)
  }

  return warnings
}
