/** What an edit of the config file means for the existing backups. */

import {keepsLess, outlivedBackups} from '../../domain/backup/retention-change.js'
import {keepsAll, type Retention} from '../../domain/backup/retention.js'
import {compact} from '../../domain/compact.js'
import {counted} from '../../domain/text/lines.js'
import {DAY_MS} from '../../domain/time/duration.js'
import {formatDate} from '../../domain/time/format.js'
import {nextScheduled} from '../../domain/time/schedule.js'
import type {Autopilot} from '../core/autopilot.js'
import type {AutopilotSettings} from '../core/settings/settings.js'
import {destinationsOf, retentionAt, scheduleOf, targetsOf, type BackupTarget} from '../core/settings/target.js'
import type {Receipt, Replica} from '../core/state/catalog-records.js'
import {expiredAmong, expiredAt, overdueForPruning} from './prune.js'
import {isManaged} from './scan.js'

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
    const managed = autopilot.catalog.replicas(target).filter((replica) => isManaged(autopilot, replica))
    const outlived = without(
      outlivedAmong(autopilot, after, target, managed),
      before && old ? [...outlivedAmong(autopilot, before, old, managed), ...expiredAt(autopilot, old, Infinity)] : [],
    )
    const all = [...newlyExpired(autopilot, old, target), ...displaced, ...outlived]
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

/** Returns the backups that the next runs will delete, because they are too old for the policy of a target. */
export function outlivedAmong(
  autopilot: Autopilot,
  settings: AutopilotSettings,
  target: BackupTarget,
  replicas: readonly Replica[],
): Receipt[] {
  if (autopilot.catalog.scan(target)?.isPrunedByServer) return []

  const now = autopilot.timing.now()
  // With a newer backup and the strictest policy, only the held and protected ones stay.
  const prunable = expiredAmong(autopilot, target, [plannedAt(now), ...replicas], now, {last: 1})
  const pruner = {
    keep: retentionAt(target),
    runsPerDay: runsPerDay(paceOf(settings, target).schedule, now, settings.timeZone),
  }
  const items = prunable.map((receipt) => ({receipt, time: receipt.time / 1000}))
  return outlivedBackups(items, pruner, {time: now / 1000, timeZone: settings.timeZone}).map(({receipt}) => receipt)
}

/** Says what the retention policy keeps of each schedule that has changed, and now has several backups a day. */
export function frequentBackupNotes(
  before: AutopilotSettings | undefined,
  after: AutopilotSettings,
  now: number,
): string[] {
  const notes = allTargets(after)
    .filter(({destination}) => destination.isPrimary && destination.prune)
    .map((target) => {
      const {name} = target.service
      const schedule = scheduleOf(after, target.service)
      const old = before?.services.find((service) => service.name === name)
      if (before !== undefined && schedule === (old?.schedule ?? before.backup.schedule)) return undefined

      const perDay = runsPerDay(schedule, now, after.timeZone)
      return perDay > 1.5 ? {name, kept: keptText(retentionAt(target), perDay)} : undefined
    })
  return [...Map.groupBy(compact(notes), ({kept}) => kept)].map(([kept, group]) => {
    const subject = group.length === 1 ? group[0]!.name : counted(group.length, 'service')
    return `For ${subject}, the retention policy keeps ${kept}`
  })
}

function keptText(retention: Retention, perDay: number): string {
  if (keepsAll(retention)) return 'every backup'

  const {daily = 0, hourly = 0, last = 0, monthly = 0, weekly = 0, yearly = 0} = retention
  const lastHours = Math.max(1, Math.round((last * 24) / perDay))
  const rules = Object.entries({hourly, daily, weekly, monthly, yearly}).filter(([, count]) => count > 0)
  const kept = compact([
    last > 0 && `the last ${counted(last, 'backup')} (about ${counted(lastHours, 'hour')})`,
    rules.length > 0 && `${rules.map(([rule, count]) => `${count} ${rule}`).join(', ')} backups`,
  ]).join(', plus ')
  return hourly > 0 || lastHours >= 24 ? kept : `${kept}. To keep more of the last day, add keep_hourly: 24 to it`
}

function runsPerDay(schedule: string, now: number, timeZone: string): number {
  const times = runTimes(schedule, now, timeZone)
  if (times.length === MAX_PREVIEW_RUNS) return (MAX_PREVIEW_RUNS * DAY_MS) / (times.at(-1)! - now)
  if (times.length > 1) return (times.length * DAY_MS) / PREVIEW_MS

  // A weekly or rarer schedule.
  const first = nextScheduled(schedule, now / 1000, timeZone)
  const second = first && nextScheduled(schedule, first, timeZone)
  return first && second ? DAY_MS / 1000 / (second - first) : 0
}

function plannedAt(time: number): Replica {
  return {receipt: {id: '', run: '', time, sizeBytes: 0}, observations: [{kind: 'read', at: time, sizeBytes: 0}]}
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
    const planned = runTimes(schedule, now, timeZone).map((time) => plannedAt(time))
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
