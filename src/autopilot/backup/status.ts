import type {Health, HealthState} from '../settings/health.js'
import {copyTargets, type CopyTarget} from '../settings/copy.js'
import {notIn} from '../settings/parts.js'
import type {BackupPart, Outcome} from '../settings/run.js'
import {placeOfFiles} from './places.js'
import type {AutopilotSettings, BackupSettings, CopyPlace, ServiceSettings} from '../settings/settings.js'
import {parseBackupVolume} from '../../domain/backup/backup.js'
import {defined} from '../../domain/defined.js'
import {isInFuture} from '../../domain/time/clock.js'
import {nextScheduled} from '../../domain/time/schedule.js'
import {
  CHANGED,
  type AutopilotState,
  type BackupState,
  type KnownBackup,
  type RunKind,
  type ServiceStep,
} from '../state/state.js'

/** Describes what a state is based on, with its place and time. */
export interface Evidence {
  readonly what: string
  readonly where?: string
  readonly at: string
}

export interface ServiceStatus {
  readonly name: string
  /** Present name of a guest that was renamed. */
  readonly guest?: string
  readonly type: string
  /** `unknown` means that something could not be checked. */
  readonly state: 'ok' | 'problem' | 'unknown'
  /** What the state is based on. */
  readonly evidence: readonly Evidence[]
  /**
   * `off`: the service is configured without backups. `gone`: the guest was deleted, and its backups are kept. `unknown`: the
   * backups could not be listed.
   */
  readonly backup: 'damaged' | 'gone' | 'missing' | 'off' | 'ok' | 'stale' | 'unknown' | 'unverified'
  /** Time of the newest verified backup. */
  readonly backupTime?: string
  readonly backupAgeSeconds?: number
  readonly sizeBytes?: number
  /** The parts of the service that are not in its newest backup. */
  readonly leftOut?: readonly BackupPart[]
  /** Number of updates that the last check found. */
  readonly updates?: number
  /** Result, time and duration of the last restore test, which may have been part of a drill. */
  readonly restoreTest?: Outcome
  readonly restoreTestedAt?: string
  readonly restoreSeconds?: number
  /** Result of the last health check. */
  readonly health?: HealthState
  readonly checkedAt?: string
  /** Problem found by the last health check, or reported by the last run if it failed. */
  readonly problem?: string
  /** The copies of its backups in further places. */
  readonly copies?: readonly CopyStatus[]
}

/** The newest copy in a place. */
export interface CopyStatus {
  readonly place: string
  readonly state: 'damaged' | 'missing' | 'ok' | 'stale' | 'unknown'
  /** Time of the backup that was copied. */
  readonly time?: string
  readonly ageSeconds?: number
  readonly problem?: string
}

const GRACE_SECONDS = 6 * 3600
const DAY_SECONDS = 86_400
/** How far back to look for the last times of a schedule, in days. */
const SPANS = [2, 8, 40, 400]

/**
 * Returns the age in seconds from which a backup is too old, because two scheduled ones in a row are missing. If the schedule has
 * only weekdays, backups are not too old on a Sunday.
 */
export function mostBackupAge(
  {backup: {schedule}, timeZone}: {readonly backup: Pick<BackupSettings, 'schedule'>; readonly timeZone: string},
  now: number,
): number {
  const due = now / 1000 - GRACE_SECONDS
  for (const days of SPANS) {
    const times: number[] = []
    for (let at: number | undefined = due - days * DAY_SECONDS; at !== undefined && at <= due;) {
      times.push(at)
      at = nextScheduled(schedule, at, timeZone)
    }

    // The first time is only the start of the search, and not a scheduled one.
    const last = times.slice(1).at(-2)
    if (last !== undefined) return now / 1000 - last
  }

  return Number.POSITIVE_INFINITY
}

/** Returns the age in seconds from which a copy is too old. It cannot be newer than the backups, however often it is made. */
export function mostCopyAge(settings: AutopilotSettings, {schedule}: CopyPlace, now: number): number {
  const own = schedule === undefined ? 0 : mostBackupAge({...settings, backup: {schedule}}, now)
  return Math.max(own, mostBackupAge(settings, now))
}

/** Returns the number of seconds between two scheduled backups. */
export function backupInterval({backup: {schedule}, timeZone}: AutopilotSettings, now: number): number {
  const next = nextScheduled(schedule, now / 1000, timeZone) ?? 0
  return (nextScheduled(schedule, next, timeZone) ?? next) - next
}

/** Backups that were last seen longer ago may no longer exist. */
const MOST_LOOK_AGE_MS = 3_600_000

const AHEAD = 'the newest backup has a date in the future; check the clocks'
const NOT_SYNCED = 'check the sync job on its backup server'

/** States of backups that are no problem by themselves. */
const SOUND: ReadonlySet<ServiceStatus['backup']> = new Set(['gone', 'off', 'ok', 'unknown'])

/** Returns the state of all services from recorded data, without sending requests. `BackupCheck.look` updates the data about backups. */
export function serviceStatus(
  settings: AutopilotSettings,
  state: AutopilotState,
  now: number,
  checked: ReadonlyMap<string, Health> = new Map(),
): ServiceStatus[] {
  const mostSeconds = mostBackupAge(settings, now)
  const available = state.updates()
  const looks = state.looks()
  return settings.services.map((service) => {
    const {name, type} = service
    const latest = state.newestBackup(name)
    const newest = latest?.state === 'verified' ? latest : state.newestBackup(name, 'verified')
    // A backup dated in the future means that a clock was wrong, so its age is unknown.
    const isAhead = newest !== undefined && isInFuture(newest.time, now)
    const age = newest === undefined || isAhead ? undefined : Math.max(0, Math.round((now - newest.time) / 1000))
    const tested = newestOf(state, name, 'restore-test', 'drill')
    const failed = failedStep(state, service, tested)
    const problem = failed
      ? failed.state === 'done'
        ? String(failed.result?.['message'])
        : `run ${failed.run} has not finished`
      : isAhead
        ? AHEAD
        : latest?.problem
    // What was found before a guest was deleted does not matter any more.
    const health = service.isGone ? undefined : checked.get(name)
    const look = looks.get(name)
    const isSeen = look !== undefined && look.problem === undefined && now - look.at < MOST_LOOK_AGE_MS
    const known = verdict(service, age, mostSeconds, isAhead ? 'unverified' : latest?.state)
    // A backup is ok only if it was seen recently, and missing only if its place could be read.
    const isUnknown =
      ((known === 'ok' || known === 'gone') && !isSeen) || (known === 'missing' && look?.problem !== undefined)
    const backup = isUnknown ? 'unknown' : known
    const unseen = look?.problem === undefined ? undefined : `cannot look at its backups: ${look.problem}`
    const leftOut = newest === undefined ? [] : notIn(newest, service)
    const found = (health?.state === 'maintenance' ? undefined : health?.problem) ?? problem
    const targets = copyTargets({...settings, services: [service]})
    const copies = targets.map((target) => copyStatus(target, {settings, state, now, look: looks.get(target.name)}))
    const badCopy = copies.find((copy) => copy.state !== 'ok' && copy.state !== 'unknown')
    const isProblem = found !== undefined || badCopy !== undefined || !SOUND.has(backup)
    const isUnsure = backup === 'unknown' || copies.some((copy) => copy.state === 'unknown')
    return {
      ...{name, type, state: isProblem ? 'problem' : isUnsure ? 'unknown' : 'ok', backup},
      evidence: [
        ...(service.backup || service.isGone ? seenIn(settings.backup, service, {what: 'backup', newest, look}) : []),
        ...targets.flatMap((target) =>
          seenIn(target.place.backup, service, {
            ...{what: 'copy', newest: state.newestBackup(target.name, 'verified'), look: looks.get(target.name)},
          }),
        ),
        ...(health ? [{what: `health checks: ${health.state}`, at: new Date(health.checkedAt).toISOString()}] : []),
      ],
      ...defined({
        leftOut: leftOut.length === 0 ? undefined : leftOut,
        backupTime: newest && new Date(newest.time).toISOString(),
        backupAgeSeconds: age,
        sizeBytes: newest?.sizeBytes,
        updates: available.get(name)?.filter(({state: of}) => of === undefined).length,
        restoreTest: tested?.outcome,
        restoreTestedAt: tested?.endedAt === undefined ? undefined : new Date(tested.endedAt).toISOString(),
        restoreSeconds: tested?.outcome === 'ok' ? Number(tested.result?.['seconds']) : undefined,
        health: health?.state,
        checkedAt: health && new Date(health.checkedAt).toISOString(),
        guest: service.guestName,
        problem:
          found ??
          (service.backup || service.isGone ? unseen : undefined) ??
          (badCopy ?? copies.find((copy) => copy.state === 'unknown'))?.problem,
        copies: copies.length === 0 ? undefined : copies,
      }),
    }
  })
}

/** Returns what did not work the last time: the backup, the update or the restore test of a service. What is under way or waiting has not failed. */
export function failedStep(
  state: AutopilotState,
  {isGone, name}: ServiceSettings,
  tested = newestOf(state, name, 'restore-test', 'drill'),
): ServiceStep | undefined {
  const steps = isGone ? [] : [state.lastStep(name, 'backup'), newestOf(state, name, 'update', 'rollback'), tested]
  return steps.find(
    (step) =>
      step !== undefined && step.outcome !== 'ok' && (step.state === 'done' || !state.activeRuns().has(step.run)),
  )
}

type Look = {readonly at: number; readonly problem?: string} | undefined

/** Like a backup, a copy is ok only if it was seen recently. */
export function copyStatus(
  {name, place, service}: CopyTarget,
  {
    look,
    now,
    settings,
    state,
  }: {
    readonly settings: AutopilotSettings
    readonly state: AutopilotState
    readonly now: number
    readonly look: Look
  },
): CopyStatus {
  const latest = state.newestBackup(name)
  const newest = state.newestBackup(name, 'verified')
  const age = newest && Math.max(0, Math.round((now - newest.time) / 1000))
  const known = verdict(service, age, mostCopyAge(settings, place, now), latest?.state)
  const isSeen = look !== undefined && look.problem === undefined && now - look.at < MOST_LOOK_AGE_MS
  const isUnread = latest?.trace === CHANGED
  const isAhead = newest !== undefined && isInFuture(newest.time, now)
  // Whether a sync job was set up at all is known only when a copy has arrived.
  const mayExist = known === 'missing' && (look?.problem !== undefined || place.isSynced === true)
  const isUnknown = isUnread || (known === 'ok' && (!isSeen || isAhead)) || mayExist
  const one = isUnknown ? 'unknown' : known === 'ok' || known === 'missing' || known === 'stale' ? known : 'damaged'
  const last = state.lastStep(name, 'copy')
  const failed = last?.outcome === 'failed' ? String(last.result?.['message']) : undefined
  const reason = isAhead ? AHEAD : (look?.problem ?? latest?.problem ?? (place.isSynced ? NOT_SYNCED : failed))
  const bad = latest?.state === 'unverified' ? 'has a copy that does not count' : 'has a damaged copy'
  const what = one === 'missing' ? 'has no copy' : one === 'damaged' ? bad : 'has only an old copy'
  return {
    ...{place: place.name, state: one},
    ...defined({
      time: newest && new Date(newest.time).toISOString(),
      ageSeconds: age,
      problem:
        one === 'ok'
          ? undefined
          : isUnread && isSeen
            ? `${place.name}: ${latest.problem}; to read it: homelab autopilot backup verify ${service.name} --from ${place.name}`
            : one === 'unknown'
              ? `its copies in ${place.name} are unknown${reason === undefined ? '' : `: ${reason}`}`
              : `${place.name} ${what}${reason === undefined ? '' : `: ${reason}`}`,
    }),
  }
}

/** Returns what was seen in the place of backups or copies; nothing if it could not be looked at. */
function seenIn(
  place: BackupSettings,
  service: ServiceSettings,
  {look, newest, what}: {readonly what: string; readonly newest: KnownBackup | undefined; readonly look: Look},
): Evidence[] {
  if (look === undefined || look.problem !== undefined) return []
  const storage = newest && parseBackupVolume(newest.id)?.storage
  // Copies of guests may be stored like files.
  const asFiles = newest === undefined ? service : {...service, type: 'generic'}
  const where = storage === undefined ? placeOfFiles(place, asFiles) : `storage ${storage}`
  const seen = newest === undefined ? `no ${what}` : `${what} ${newest.id}`
  return [{what: seen, ...defined({where}), at: new Date(look.at).toISOString()}]
}

/** Returns the newest step of two kinds of runs. */
function newestOf(state: AutopilotState, name: string, one: RunKind, other: RunKind): ServiceStep | undefined {
  const [first, second] = [state.lastStep(name, one), state.lastStep(name, other)]
  return (first?.run ?? '') > (second?.run ?? '') ? first : second
}

export function needsAttention({state}: Pick<ServiceStatus, 'state'>): boolean {
  return state !== 'ok'
}

function verdict(
  {backup, isGone}: ServiceSettings,
  age: number | undefined,
  mostSeconds: number,
  newest: BackupState | undefined,
): ServiceStatus['backup'] {
  if (!backup && !isGone) return 'off'
  if (newest !== undefined && newest !== 'verified') return newest
  if (isGone) return 'gone'
  if (age === undefined) return 'missing'
  return age > mostSeconds ? 'stale' : 'ok'
}
