/** What an edit of the config file means for the existing backups. */

import {keepsLess, outlivedBackups} from '../../domain/backup/retention-change.js'
import {keepsAll, type Retention} from '../../domain/backup/retention.js'
import {compact} from '../../domain/compact.js'
import {counted} from '../../domain/text/lines.js'
import {formatDate} from '../../domain/time/format.js'
import {nextScheduled} from '../../domain/time/schedule.js'
import type {Autopilot} from '../core/autopilot.js'
import type {AutopilotSettings} from '../core/settings/settings.js'
import {destinationsOf, retentionAt, scheduleOf, targetsOf, type BackupTarget} from '../core/settings/target.js'
import type {Receipt, Replica} from '../core/state/catalog-records.js'
import {expiredAmong, expiredAt, overdueForPruning} from './prune.js'
import {isManaged} from './scan.js'

type Policies = Map<string, Retention>

const DAY_SECONDS = 86_400
const WEEK_SECONDS = 7 * DAY_SECONDS
const MAX_COUNTED_RUNS = 1500

/**
 * True if any policy or schedule differs in a way that could expire backups. Reads no state.
 * @param before undefined if the previous file was invalid
 */
export function mayKeepLess(before: AutopilotSettings | undefined, after: AutopilotSettings, now: number): boolean {
  if (before === undefined) return true

  const schedulesIn = (settings: AutopilotSettings, name: string | undefined): string =>
    settings.services.find((service) => service.name === name)?.schedule ?? settings.backup.schedule
  const isMoreFrequent = (schedule: string, other: string): boolean =>
    schedule !== other && runsPerDay(schedule, now, after.timeZone) > runsPerDay(other, now, after.timeZone)
  // `undefined` stands for the guests that have no entry.
  const names = [undefined, ...[...before.services, ...after.services].map(({name}) => name)]
  if (names.some((name) => isMoreFrequent(schedulesIn(after, name), schedulesIn(before, name)))) return true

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
    const managed = autopilot.catalog.replicas(target).filter((replica) => isManaged(autopilot, replica))
    const outlived = without(
      outlivedAmong(autopilot, after, target, managed),
      before && old ? [...outlivedAmong(autopilot, before, old, managed), ...expiredAt(autopilot, old, Infinity)] : [],
    )
    const all = [...newlyExpired(autopilot, old, target), ...outlived]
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
  const next: Replica = {receipt: {id: '', run: '', time: now, sizeBytes: 0}, observations: [{kind: 'read', at: now}]}
  const prunable = expiredAmong(autopilot, target, [next, ...replicas], now, {last: 1})
  const schedule = target.destination.schedule ?? scheduleOf(settings, target.service)
  const pruner = {keep: retentionAt(target), runsPerDay: runsPerDay(schedule, now, settings.timeZone)}
  const items = prunable.map((receipt) => ({receipt, time: receipt.time / 1000}))
  return outlivedBackups(items, pruner, {time: now / 1000, timeZone: settings.timeZone}).map(({receipt}) => receipt)
}

/** Says what the retention policy keeps of each schedule that has changed, and now has several backups a day. */
export function frequentBackupNotes(
  before: AutopilotSettings | undefined,
  after: AutopilotSettings,
  now: number,
): string[] {
  const notes = new Set<string>()
  // `undefined` stands for the guests that have no entry.
  for (const entry of [...(after.guests ? [undefined] : []), ...after.services.filter(({backup}) => backup)]) {
    const {name, retention, schedule: own} = entry ?? {}
    const schedule = own ?? after.backup.schedule
    const old = before?.services.find((service) => service.name === name)?.schedule ?? before?.backup.schedule
    const perDay = schedule === old ? 0 : runsPerDay(schedule, now, after.timeZone)
    const subject = (own ?? retention) === undefined ? '' : ` of ${name}`
    if (perDay > 1) {
      notes.add(`The retention policy${subject} keeps ${keptText(retention ?? after.backup.retention, perDay)}`)
    }
  }

  return [...notes]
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

/** Averages the runs of the coming week, or takes the gap between the next two if they are further apart. */
function runsPerDay(schedule: string, now: number, timeZone: string): number {
  const first = nextScheduled(schedule, now / 1000, timeZone) ?? Infinity
  let [last, count] = [first, 0]
  for (; last < first + WEEK_SECONDS && count < MAX_COUNTED_RUNS; count++) {
    last = nextScheduled(schedule, last, timeZone) ?? Infinity
  }

  // Whole days, so that the start or end of summer time makes no difference.
  return count / Math.max(1, Math.round((last - first) / DAY_SECONDS)) || 0
}

function newlyExpired(autopilot: Autopilot, old: BackupTarget | undefined, target: BackupTarget): Receipt[] {
  const time = overdueForPruning(autopilot, target)?.time
  if (time === undefined) return []
  return without(expiredAt(autopilot, target, time), old === undefined ? [] : expiredAt(autopilot, old, time))
}

function without(receipts: readonly Receipt[], others: readonly Receipt[]): Receipt[] {
  const ids = new Set(others.map(({id}) => id))
  return receipts.filter(({id}) => !ids.has(id))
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
