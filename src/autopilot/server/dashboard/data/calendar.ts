import {DAY_MS} from '../../../../domain/time/duration.js'
import {nextScheduled} from '../../../../domain/time/schedule.js'
import {clockOf} from '../../../../domain/time/zone.js'
import {heldReplicas} from '../../../backup/catalog/retention.js'
import {GRACE_SECONDS} from '../../../backup/catalog/schedule.js'
import {backupVerdict, type ServiceStatus} from '../../../backup/catalog/status.js'
import {schedulesOf} from '../../../backup/catalog/target-status.js'
import {isUsable, verdict} from '../../../backup/catalog/verdict.js'
import type {Autopilot} from '../../../core/autopilot.js'
import type {AutopilotSettings, ServiceSettings} from '../../../core/settings/settings.js'
import {primaryTarget} from '../../../core/settings/target.js'
import type {Replica} from '../../../core/state/catalog-records.js'
import type {BackupAttempt} from '../../../core/state/state.js'

/**
 * The backup states that a day in the calendar can have. If several apply, the calendar shows the one that comes first
 * in this list.
 */
export const DAY_STATES = ['damaged', 'missing', 'problem', 'held', 'ok', 'unverified', 'expired', 'none'] as const
export type DayState = (typeof DAY_STATES)[number]

const CALENDAR_DAYS = 30
const GRACE_MS = GRACE_SECONDS * 1000
/** Time zone offsets are multiples of 15 minutes, so the local date never changes within a quarter of an hour. */
const QUARTER_HOUR_MS = 900_000

export interface BackupCalendar {
  /**
   * The days in the backup calendar, oldest first. Each local date is stored as midnight UTC of that date, in ms since
   * 1970.
   */
  readonly days: readonly number[]
  readonly rows: readonly {readonly service: string; readonly states: readonly DayState[]}[]
}

interface DatedState {
  /** When the backup was made or attempted, in ms since 1970. */
  readonly time: number
  readonly state: DayState
}

/** Returns the state of each service's backups at the primary destination for the last 30 days, from recorded data only. */
export function backupCalendar(autopilot: Autopilot, statuses: readonly ServiceStatus[]): BackupCalendar {
  const {settings, state, timing} = autopilot
  const today = localDay(timing.now(), settings.timeZone)
  const days = Array.from({length: CALENDAR_DAYS}, (_, index) => today - (CALENDAR_DAYS - 1 - index) * DAY_MS)
  const dueBySchedule = new Map<string, number[]>()
  // Read further back than the calendar shows. Days before a service's first backup do not count as missed, so we need
  // to know whether there were earlier backups.
  const attempts = Map.groupBy(state.backupAttempts(today - 2 * CALENDAR_DAYS * DAY_MS), ({service}) => service)
  const withProblem = new Set(statuses.filter((status) => backupVerdict(status) === 'problem').map(({name}) => name))

  const services = settings.services.filter(({backup, isGone}) => backup || isGone)
  const rows = services.map((service) => {
    const schedules = schedulesOf(autopilot, primaryTarget(settings, service))
    const key = `${schedules.backup.schedule} ${schedules.timeZone}`
    const dueTimes = dueBySchedule.get(key) ?? firstDueTimes(schedules, today - CALENDAR_DAYS * DAY_MS, timing.now())
    dueBySchedule.set(key, dueTimes)
    const stored = storedStates(autopilot, service, withProblem.has(service.name))
    const byDay = statesByDay(autopilot, service, stored, attempts.get(service.name) ?? [], dueTimes)
    return {service: service.name, states: days.map((day) => byDay.get(day) ?? 'none')}
  })
  return {days, rows}
}

function statesByDay(
  autopilot: Autopilot,
  service: ServiceSettings,
  stored: readonly DatedState[],
  attempts: readonly BackupAttempt[],
  dueTimes: readonly number[],
): Map<number, DayState> {
  const newestTime = Math.max(0, ...stored.map(({time}) => time))
  const made = attempts.filter(({isOk}) => isOk)
  // If a backup no longer exists but a newer one does, assume that it expired. If there is no newer one, show it as
  // missing, because retention never deletes the newest backup.
  const removed = made.map(({time}): DatedState => ({time, state: time < newestTime ? 'expired' : 'missing'}))

  // Do not mark days before the first recorded backup attempt as missed. The state database may have been rebuilt,
  // which erases the history of expired backups. The backups that a Proxmox job has pruned leave no history either.
  const hasJob = autopilot.catalog.owningJob(primaryTarget(autopilot.settings, service)) !== undefined
  const trackedSince = Math.min(newestTime || Infinity, ...(hasJob ? [] : attempts.map(({time}) => time)))
  const backupTimes = [...stored, ...made].map(({time}) => time)
  const isMet = (due: number): boolean => backupTimes.some((time) => time >= due && time <= due + GRACE_MS)
  const failedTimes = attempts.filter(({isOk}) => !isOk).map(({time}) => time)
  const missedTimes = service.backup ? dueTimes.filter((due) => due > trackedSince && !isMet(due)) : []
  const missed = [...failedTimes, ...missedTimes].map((time): DatedState => ({time, state: 'missing'}))

  // Put stored backups last, so that they take precedence: a day with both a failed attempt and a stored backup shows
  // as backed up.
  const layers = [missed, service.isGone ? [] : removed, stored]
  return new Map(layers.flatMap((layer) => [...groupByDay(layer, autopilot.settings.timeZone)]))
}

function storedStates(
  {catalog, settings, timing}: Autopilot,
  service: ServiceSettings,
  hasProblem: boolean,
): DatedState[] {
  const replicas = catalog.replicas(primaryTarget(settings, service))
  const holds = catalog.openFindings(service.name).flatMap((finding) => finding.holds ?? [])
  const held = new Set(holds.flatMap((hold) => heldReplicas(replicas, hold)))
  // Problems of the service as a whole, such as a failed restore test, are shown on the day of its newest usable
  // backup.
  const newest = replicas.find((replica) => isUsable(verdict(replica, timing.now())))
  const stateOf = (replica: Replica): DayState => {
    const {condition} = verdict(replica, timing.now())
    if (condition !== 'ok') return condition
    if (replica === newest && hasProblem) return 'problem'
    if (held.has(replica)) return 'held'
    return replica.serverVerification === 'pending' ? 'unverified' : 'ok'
  }

  return replicas.map((replica) => ({time: replica.receipt.time, state: stateOf(replica)}))
}

function groupByDay(entries: readonly DatedState[], timeZone: string): Map<number, DayState> {
  const byDay = new Map<number, DayState>()
  for (const {state, time} of entries) {
    const day = localDay(time, timeZone)
    if (DAY_STATES.indexOf(state) < DAY_STATES.indexOf(byDay.get(day) ?? 'none')) byDay.set(day, state)
  }

  return byDay
}

/**
 * Returns the time of the first scheduled backup on each day. A time is omitted if it is so recent that its backup may
 * still be running.
 */
function firstDueTimes({backup, timeZone}: AutopilotSettings, since: number, now: number): number[] {
  const times = new Map<number, number>()
  let after = since
  for (;;) {
    const due = (nextScheduled(backup.schedule, after / 1000, timeZone) ?? Infinity) * 1000
    if (due + GRACE_MS > now) return [...times.values()]

    const day = localDay(due, timeZone)
    if (!times.has(day)) times.set(day, due)

    // The calendar needs only one backup time per day, so skip to the next day. Stepping through a schedule such as
    // "every minute" would be slow.
    after = due
    while (localDay(after + QUARTER_HOUR_MS, timeZone) === day) after += QUARTER_HOUR_MS
  }
}

/** Converts a timestamp to its calendar date in a time zone. The date is returned as midnight UTC, in ms since 1970. */
function localDay(time: number, timeZone: string): number {
  const {day, month, year} = clockOf(timeZone)(time / 1000)
  return Date.UTC(year, month - 1, day)
}
