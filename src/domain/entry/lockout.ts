import type {EntryKind, Parameters, Place} from './kind.js'

/** Options of a rule that have no effect on traffic. */
const HARMLESS: ReadonlySet<string> = new Set(['comment', 'log'])

/**
 * True for firewall changes that can block access to the nodes, including that of the user. The rules of a guest only affect the
 * guest.
 * @param parameters parameters of the request, or the values of a deleted entry
 * @param isOn whether the cluster's firewall is on; otherwise no rule has an effect
 */
export function canLockOut(
  {isNumbered, isSingle, itemType}: EntryKind,
  {base}: Place,
  action: 'change' | 'create' | 'delete',
  parameters: Parameters,
  isOn: boolean,
): boolean {
  if (base.includes('{vmid}')) return false
  if (isSingle === true) return optionsLockOut(base.startsWith('/nodes/'), parameters, isOn)
  // A new alias, IP set or security group is harmless, because no rule uses it yet.
  if (!isOn || (action === 'create' && itemType !== undefined)) return false
  if (isNumbered !== true) return true
  if (action === 'change') return Object.keys(parameters).some((key) => !HARMLESS.has(key))

  // A new rule may block packets, and a deleted rule may have allowed them. A security group can do either.
  const harmless = action === 'create' ? ['ACCEPT'] : ['DROP', 'REJECT']
  return parameters['enable'] !== '0' && !harmless.includes(String(parameters['action']))
}

function optionsLockOut(ofNode: boolean, parameters: Parameters, isOn: boolean): boolean {
  const emptied = new Set([parameters['delete'] ?? []].flat().flatMap((names) => names.split(',')))
  // A node's firewall is on by default; the cluster's firewall is off by default.
  if (ofNode) return isOn && (parameters['enable'] === '1' || emptied.has('enable'))
  if (!isOn) return parameters['enable'] === '1'
  return ['policy_in', 'policy_out'].some(
    (key) => emptied.has(key) || (parameters[key] !== undefined && parameters[key] !== 'ACCEPT'),
  )
}
