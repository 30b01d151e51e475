import {isInFuture} from '../../../domain/time/clock.js'
import type {AutopilotSettings} from '../../core/settings/settings.js'
import {primaryTarget, type BackupTarget} from '../../core/settings/target.js'
import type {Observation, Receipt, Condition} from '../../core/state/catalog-records.js'
import type {Catalog} from '../../core/state/catalog.js'
import {maxReplicaAge, plannedOfflineMs, withOwnSchedule} from './schedule.js'
import {UNSIGNED} from './selection.js'
import {isUsable, verdict, type Verdict} from './verdict.js'

/**
 * The backup status of one service at one destination. The same rules apply to the primary destination and to copy
 * destinations.
 */
export interface TargetStatus {
  readonly state: Condition
  /** The newest usable backup. */
  readonly newest?: Receipt | undefined
  /** Age of the newest usable backup. Absent if that backup is dated in the future. */
  readonly ageSeconds?: number | undefined
  /** True if the newest usable backup is too old, or if the first backup is overdue. */
  readonly isOverdue: boolean
  readonly reason?: string | undefined
  /** Set if `reason` is only that the repository has earlier data that has not been read yet. */
  readonly usesUnreadData?: true | undefined
  readonly evidence: readonly Observation[]
}

export interface CatalogView {
  readonly settings: AutopilotSettings
  readonly catalog: Catalog
}

/** Returns the backup status of a service at one destination from recorded data, without contacting the destination. */
export function targetStatus({catalog, settings}: CatalogView, target: BackupTarget, now: number): TargetStatus {
  const offlineMs = plannedOfflineMs(settings, target, now)
  let latest: Verdict | undefined
  let newest: Receipt | undefined
  for (const replica of catalog.replicas(target)) {
    const current = verdict(replica, now, offlineMs)
    if (current.condition !== 'missing') latest ??= current
    if (!isUsable(current)) continue

    newest = replica.receipt
    break
  }

  const scan = catalog.scan(target)
  const isAhead = newest !== undefined && isInFuture(newest.time, now)
  const ageSeconds = ageSecondsOf(newest?.time, now)
  const waitedSeconds = ageSeconds ?? (now - (scan?.firstAt ?? now)) / 1000
  const isOverdue = waitedSeconds > maxReplicaAge(schedulesOf({catalog, settings}, target), target, now)
  const facts = {newest, ageSeconds, isOverdue, evidence: latest?.evidence ?? []}

  if (latest === undefined) {
    if (scan?.failure?.isShared) return {...facts, state: 'missing', reason: scan.failure.message}
    if (scan?.isUnsigned && scan.failure === undefined && !target.destination.isPrimary) {
      return {...facts, state: 'unverified', reason: `the newest copy ${UNSIGNED}`}
    }

    // Some destinations receive their copies from a sync job on the backup server. The autopilot cannot see whether
    // that job has run yet, so until the first copy arrives, report `unverified` instead of `missing`.
    const mayExist = scan?.failure !== undefined || target.destination.isSynced === true
    return {...facts, state: mayExist ? 'unverified' : 'missing', reason: scan?.failure?.message}
  }

  if (isAhead && isUsable(latest)) {
    return {...facts, state: 'unverified', reason: 'the newest backup has a date in the future; check the clocks'}
  }

  const {condition, reason, usesUnreadData} = latest
  if (isOverdue && isUsable(latest)) return {...facts, state: 'stale', reason: usesUnreadData ? undefined : reason}
  return {...facts, state: condition, reason, ...(usesUnreadData && {usesUnreadData})}
}

/** Undefined if the time, in ms since 1970, is absent or in the future. */
export function ageSecondsOf(time: number | undefined, now: number): number | undefined {
  return time === undefined || isInFuture(time, now) ? undefined : Math.max(0, Math.round((now - time) / 1000))
}

/** Returns the settings with the backup schedule that applies to a service, which may be its own or that of a Proxmox job. */
export function schedulesOf({catalog, settings}: CatalogView, target: BackupTarget): AutopilotSettings {
  const job = catalog.owningJob(target) ?? catalog.owningJob(primaryTarget(settings, target.service))
  if (job === undefined) return withOwnSchedule(settings, target.service)

  const {schedule, timeZone = settings.timeZone} = job
  return {...settings, timeZone, backup: {...settings.backup, schedule}}
}
