/** What an edit of the config file means for the existing backups. */

import {keepsLess} from '../../domain/backup/retention-change.js'
import type {Retention} from '../../domain/backup/retention.js'
import {counted} from '../../domain/text/lines.js'
import {formatDate} from '../../domain/time/format.js'
import type {Autopilot} from '../core/autopilot.js'
import type {AutopilotSettings} from '../core/settings/settings.js'
import {destinationsOf, targetsOf, type BackupTarget} from '../core/settings/target.js'
import {expiredAt, overdueForPruning} from './prune.js'

type Policies = Map<string, Retention>

/**
 * True if any policy differs in a way that could expire backups. Reads no state.
 * @param before undefined if the previous file was invalid
 */
export function mayKeepLess(before: AutopilotSettings | undefined, after: AutopilotSettings): boolean {
  if (before === undefined) return true

  const [old, edited] = [policiesOf(before), policiesOf(after)]
  // A guest that gets or loses an entry of its own changes between its own policy and the general one.
  const policyIn = (policies: Policies, key: string) => policies.get(key) ?? policies.get(key.split(' ')[0]!)
  return [...old.keys(), ...edited.keys()].some((key) => {
    const policy = policyIn(edited, key)
    return policy !== undefined && keepsLess(policy, policyIn(old, key) ?? {all: true})
  })
}

/** Returns a warning for each service and destination at which the new settings expire backups that the old ones keep. */
export function retentionLosses(
  autopilot: Autopilot,
  before: AutopilotSettings | undefined,
  after: AutopilotSettings,
  {isDeployed}: {readonly isDeployed: boolean},
): string[] {
  if (isDeployed) return ['the new retention policy may delete backups, which only the deployed autopilot can list']

  const previous = new Map((before === undefined ? [] : allTargets(before)).map((target) => [target.name, target]))
  const warnings: string[] = []
  for (const target of allTargets(after)) {
    const time = overdueForPruning(autopilot, target)?.time
    if (time === undefined) continue

    const old = previous.get(target.name)
    const expiredAnyway = new Set((old === undefined ? [] : expiredAt(autopilot, old, time)).map(({id}) => id))
    const lost = expiredAt(autopilot, target, time).filter(({id}) => !expiredAnyway.has(id))
    if (lost.length === 0) continue

    const times = lost.map((receipt) => receipt.time)
    const dates = [...new Set([Math.min(...times), Math.max(...times)].map((moment) => formatDate(moment)))].join(
      ' to ',
    )
    warnings.push(
      `after this change, pruning deletes ${counted(lost.length, 'backup')} of ${target.name} that would otherwise be kept (${dates})`,
    )
  }

  return warnings
}

function allTargets(settings: AutopilotSettings): BackupTarget[] {
  return settings.services.filter(({backup}) => backup).flatMap((service) => targetsOf(settings, service))
}

/** The policy of each destination by its name, and that of each service there by both names. */
function policiesOf(settings: AutopilotSettings): Policies {
  const policyOf = ({backup, isPaused, prune}: BackupTarget['destination']): Retention =>
    prune && !isPaused ? backup.retention : {all: true}
  return new Map([
    ...destinationsOf(settings).map((destination) => [destination.name, policyOf(destination)] as const),
    ...allTargets(settings).map(
      ({destination, service}) => [`${destination.name} ${service.name}`, policyOf(destination)] as const,
    ),
  ])
}
