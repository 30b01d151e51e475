/** What an edit of the config file means for the existing backups. */

import {keepsLess} from '../../domain/backup/retention-change.js'
import type {Retention} from '../../domain/backup/retention.js'
import {counted} from '../../domain/text/lines.js'
import {DAY_MS} from '../../domain/time/duration.js'
import {formatDate} from '../../domain/time/format.js'
import {nextScheduled} from '../../domain/time/schedule.js'
import type {Autopilot} from '../core/autopilot.js'
import type {AutopilotSettings} from '../core/settings/settings.js'
import {destinationsOf, retentionAt, scheduleOf, targetsOf, type BackupTarget} from '../core/settings/target.js'
import type {Receipt, Replica} from '../core/state/catalog-records.js'
import {expiredAt, overdueForPruning} from './prune.js'

type Policies = Map<string, Retention>

/** How far ahead the runs of a new schedule are simulated. */
const PREVIEW_MS = 7 * DAY_MS
const MAX_PREVIEW_RUNS = 1000

/**
 * True if any policy or schedule differs in a way that could expire backups. Reads no state.
 * @param before undefined if the previous file was invalid
 */
export function mayKeepLess(before: AutopilotSettings | undefined, after: AutopilotSettings, now: number): boolean {
  if (before === undefined) return true

  const schedulesIn = (settings: AutopilotSettings, name: string | undefined): string =>
    settings.services.find((service) => service.name === name)?.schedule ?? settings.backup.schedule
  // `undefined` stands for the guests that have no entry.
  const names = [undefined, ...[...before.services, ...after.services].map(({name}) => name)]
  if (names.some((name) => isMoreFrequent(schedulesIn(after, name), schedulesIn(before, name), now, after.timeZone))) {
    return true
  }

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
  if (isDeployed) return ['the new settings may delete backups, which only the deployed autopilot can list']

  const previous = new Map((before === undefined ? [] : allTargets(before)).map((target) => [target.name, target]))
  const warnings: string[] = []
  for (const target of allTargets(after)) {
    const old = previous.get(target.name)
    const displaced = before && old ? displacedBackups(autopilot, paceOf(before, old), paceOf(after, target)) : []
    const all = [...newlyExpired(autopilot, old, target), ...displaced]
    const lost = [...new Map(all.map((receipt) => [receipt.id, receipt])).values()]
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

function newlyExpired(autopilot: Autopilot, old: BackupTarget | undefined, target: BackupTarget): Receipt[] {
  const time = overdueForPruning(autopilot, target)?.time
  if (time === undefined) return []
  return without(expiredAt(autopilot, target, time), old === undefined ? [] : expiredAt(autopilot, old, time))
}

/** A target, and the schedule on which backups arrive there. */
interface Pace {
  readonly target: BackupTarget
  readonly schedule: string
}

function paceOf(settings: AutopilotSettings, target: BackupTarget): Pace {
  return {target, schedule: target.destination.schedule ?? scheduleOf(settings, target.service)}
}

/**
 * Returns the backups that more frequent ones push out: with `keep_last: 7`, hourly backups replace a week of nightly
 * ones in seven hours. Those of the last day do not count, because replacing them is the purpose of the change.
 */
function displacedBackups(autopilot: Autopilot, old: Pace, next: Pace): Receipt[] {
  const {timeZone} = autopilot.settings
  const now = autopilot.timing.now()
  if (!isMoreFrequent(next.schedule, old.schedule, now, timeZone)) return []

  const expiredWith = ({schedule, target}: Pace): Receipt[] => {
    const planned = runTimes(schedule, now, timeZone).map((time): Replica => ({
      receipt: {id: '', run: '', time, sizeBytes: 0},
      observations: [{kind: 'read', at: time, sizeBytes: 0}],
    }))
    return expiredAt(autopilot, target, now + PREVIEW_MS, planned)
  }

  return without(expiredWith(next), expiredWith(old)).filter(({time}) => time < now - DAY_MS)
}

function without(receipts: readonly Receipt[], others: readonly Receipt[]): Receipt[] {
  const ids = new Set(others.map(({id}) => id))
  return receipts.filter(({id}) => !ids.has(id))
}

function isMoreFrequent(schedule: string, other: string, now: number, timeZone: string): boolean {
  return schedule !== other && runTimes(schedule, now, timeZone).length > runTimes(other, now, timeZone).length
}

/** Returns the times of a schedule's runs in the coming week, in ms since 1970. */
function runTimes(schedule: string, now: number, timeZone: string): number[] {
  const times: number[] = []
  while (times.length < MAX_PREVIEW_RUNS) {
    const time = (nextScheduled(schedule, (times.at(-1) ?? now) / 1000, timeZone) ?? Infinity) * 1000
    if (time > now + PREVIEW_MS) break

    times.push(time)
  }

  return times
}

function allTargets(settings: AutopilotSettings): BackupTarget[] {
  return settings.services.filter(({backup}) => backup).flatMap((service) => targetsOf(settings, service))
}

/** The policy of each destination by its name, and that of each service there by both names. */
function policiesOf(settings: AutopilotSettings): Policies {
  const policyOf = ({backup, isPaused, prune}: BackupTarget['destination'], retention = backup.retention): Retention =>
    prune && !isPaused ? retention : {all: true}
  return new Map([
    ...destinationsOf(settings).map((destination) => [destination.name, policyOf(destination)] as const),
    ...allTargets(settings).map(
      (target) =>
        [
          `${target.destination.name} ${target.service.name}`,
          policyOf(target.destination, retentionAt(target)),
        ] as const,
    ),
  ])
}
