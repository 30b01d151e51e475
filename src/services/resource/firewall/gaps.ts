import {defined} from '../../../domain/defined.js'
import {CLUSTER_GAP, firewallGaps, gapWarnings, isEnabledRule} from '../../../domain/device/firewall.js'
import {readNic} from '../../../domain/device/nics.js'
import {CLUSTER_FIREWALL} from '../../../domain/resource/firewall/format.js'
import {decodeItem, RULES, splitKey} from '../../../domain/resource/firewall/items.js'
import {isSwitchedOn} from '../../../domain/resource/firewall/steps.js'
import {isNetKey} from '../../../domain/resource/guest/nets.js'
import type {Change} from '../../../domain/resource/resource.js'
import type {Prose} from '../../../domain/text/advice.js'
import {FirewallCheck} from '../../device/firewall-check.js'
import {findGuest} from '../guest/lookup.js'
import type {PlanContext} from '../kind.js'
import {plannedGuest} from '../kinds/checks.js'
import {statesOf} from './references.js'

/** Warns if the rules that a change writes or enables have no effect once the whole plan is applied. */
export async function gapsAfterPlan(change: Change, context: PlanContext): Promise<Prose[]> {
  const {id, keys, settings} = change
  const isSwitchedOff = keys.includes('enable') && !isSwitchedOn(settings)
  if (id.startsWith('node/') || (isSwitchedOff && !keys.includes(RULES))) return []

  const check = context.reader.pve.service(FirewallCheck)
  const switching = context.changes.find(
    (other) => other.kind === change.kind && other.id === CLUSTER_FIREWALL && other.keys.includes('enable'),
  )
  const clusterAfter = async () =>
    switching ? isSwitchedOn(switching.settings) : check.isClusterOn().unwrapOr(undefined)
  if (id === CLUSTER_FIREWALL) {
    const groupRules = keys
      .filter((key) => splitKey(key).type === 'group')
      .flatMap((key) => decodeItem(settings[key]).rows)
    return groupRules.some(isEnabledRule) && (await clusterAfter()) === false ? gapWarnings([CLUSTER_GAP]) : []
  }

  if (!keys.includes(RULES) && !keys.includes('enable')) return []

  // A change has only the sections that its file names.
  const after = (await statesOf(id, context))?.after ?? settings
  const rules = decodeItem(after[RULES]).rows
  const name = id.slice('guest/'.length)
  const planned = plannedGuest(context, name)
  const type = planned?.kind === 'lxc' ? 'lxc' : 'qemu'
  const nets = planned && Object.entries(planned.settings).filter(([key]) => isNetKey(key))
  const nics = nets?.map(([key, value]) => readNic(type, key, String(value)))
  const known = {isGuestOn: isSwitchedOn(after), isClusterOn: await clusterAfter()}

  const guest = await findGuest(context.reader, name).unwrapOr(undefined)
  if (guest !== undefined) return check.warningsFor(guest, rules, {...known, ...defined({nics})})
  return gapWarnings(firewallGaps({name, type}, {...known, nics: nics ?? []}, rules))
}
