/** Judges the recent results of a service, which may work at this moment and still fail half of the time. */

import {defined} from '../../domain/defined.js'
import {CRASH_WINDOW_MS} from '../core/settings/crashes.js'

const RECENT_CHECKS = 15
const MIN_FAILURES = 5
const MIN_CRASHES = 3
/** A quiet period has at least this many checks, however rarely they run. */
const MIN_QUIET_CHECKS = 5
const MAX_CRASHES = 100

export interface TimedCrash {
  readonly id: string
  readonly name: string
  /** In ms since 1970. */
  readonly at: number
}

/** One health check of a service. */
export interface CheckResult {
  /** In ms since 1970. */
  readonly at: number
  /**
   * `failed`: it failed, but the service is not down. `outage`: the service is down. `excused`: maintenance, an update,
   * a dead dependency or a restart by a command explains whatever has happened.
   */
  readonly outcome: 'excused' | 'failed' | 'outage' | 'passed'
  readonly reason?: string | undefined
  /** The crashes since the previous check. */
  readonly crashes?: readonly TimedCrash[]
}

interface Counted extends Pick<CheckResult, 'at' | 'reason'> {
  readonly outcome: 'failed' | 'outage' | 'passed'
  /** How many crashes a failed check has found. */
  readonly crashes?: number
}

/** What the rule remembers of a service. */
export interface Timeline {
  /** The last checks that count, oldest first. Empty if all of them have passed. */
  readonly checks: readonly Counted[]
  /** Oldest first. */
  readonly crashes: readonly TimedCrash[]
  /** Set from an excused result or an outage until the next pass, because the service needs time to start. */
  readonly isStarting?: true
  /** Set while the service is unstable: why, and when its first trouble was, in ms since 1970. */
  readonly unstable?: {readonly text: string; readonly since: number; readonly container?: string}
}

export const CALM: Timeline = {checks: [], crashes: []}

/**
 * Adds a result to a timeline. A service becomes unstable if 5 of its last 15 checks failed without making an outage,
 * or if one container crashed three times in 15 minutes. Only a passed check decides that, because failures may still
 * become an outage.
 * @param quietMs how long an unstable service must go without a crash or failure. For failures, 15 checks do too.
 */
export function withResult(timeline: Timeline, result: CheckResult, quietMs: number): Timeline {
  const {at, outcome, reason} = result
  if (outcome === 'excused') return {...withoutLastFailures(timeline), isStarting: true}
  if (outcome === 'outage') {
    const before = withoutLastFailures(timeline)
    const down = [...timeline.checks.slice(before.checks.length), result].map((check) => ({at: check.at, outcome}))
    // A long outage of an otherwise healthy service must not cause a write for each check.
    const isRelevant = before.checks.length > 0 || before.unstable !== undefined
    return {...before, checks: isRelevant ? recent([...before.checks, ...down]) : [], isStarting: true}
  }

  if (outcome === 'failed' && timeline.isStarting) return timeline

  const keptMs = Math.max(CRASH_WINDOW_MS, quietMs)
  const found = [...timeline.crashes, ...(timeline.isStarting ? [] : (result.crashes ?? []))]
  const crashes = found.filter((crash) => Math.abs(at - crash.at) <= keptMs).slice(-MAX_CRASHES)
  const checks = recent([
    ...timeline.checks,
    outcome === 'passed' ? {at, outcome} : {at, outcome, reason, crashes: result.crashes?.length ?? 0},
  ])
  const next = {checks, crashes, ...(timeline.unstable && {unstable: timeline.unstable})}
  if (outcome === 'failed') return next

  if (timeline.unstable === undefined) return {...compacted(next), ...defined({unstable: instabilityOf(next, at)})}

  // The end of an outage is the owner's all-clear, unless the earlier trouble is still recent.
  const isOver =
    timeline.checks.at(-1)?.outcome === 'outage' ? !hasRecentTrouble(next, at, quietMs) : isQuiet(next, at, quietMs)
  return isOver ? CALM : next
}

const recent = (checks: readonly Counted[]): readonly Counted[] => checks.slice(-RECENT_CHECKS)

/** Failures that end in an outage, or in a result that does not count, were part of that. */
function withoutLastFailures(timeline: Timeline): Timeline {
  const {checks, crashes} = timeline
  const start = checks.findLastIndex(({outcome}) => outcome !== 'failed') + 1
  const found = checks.slice(start).reduce((sum, check) => sum + (check.crashes ?? 0), 0)
  return {...timeline, checks: checks.slice(0, start), crashes: crashes.slice(0, Math.max(0, crashes.length - found))}
}

/** Leaves out the checks before the first failure, so that the timeline of a healthy service never changes. */
function compacted({checks, crashes}: Timeline): Timeline {
  const first = checks.findIndex(({outcome}) => outcome === 'failed')
  return {checks: first === -1 ? [] : checks.slice(first), crashes}
}

function instabilityOf({checks, crashes}: Timeline, now: number): Timeline['unstable'] {
  const latest = crashes.filter(({at}) => now - at <= CRASH_WINDOW_MS)
  const own = [...Map.groupBy(latest, ({id}) => id).values()].find(({length}) => length >= MIN_CRASHES)
  if (own !== undefined) {
    const {at: since, name} = own[0]!
    return {
      text: `${name} crashed ${own.length} times within ${CRASH_WINDOW_MS / 60_000} minutes`,
      since,
      container: name,
    }
  }

  const failures = checks.filter(({outcome}) => outcome === 'failed')
  if (failures.length < MIN_FAILURES) return undefined

  const text = `${failures.length} of the last ${RECENT_CHECKS} health checks failed: ${failures.at(-1)!.reason}`
  return {text, since: failures[0]!.at}
}

function hasRecentTrouble({checks, crashes}: Timeline, now: number, quietMs: number): boolean {
  return [...checks.filter(({outcome}) => outcome === 'failed'), ...crashes].some(({at}) => now - at < quietMs)
}

function isQuiet({checks, crashes}: Timeline, now: number, quietMs: number): boolean {
  const lastCrash = Math.max(...crashes.map(({at}) => at))
  const lastFailure = Math.max(...checks.filter(({outcome}) => outcome !== 'passed').map(({at}) => at))
  const passes = checks.filter(({at}) => at > Math.max(lastCrash, lastFailure)).length
  return passes >= MIN_QUIET_CHECKS && now - lastCrash >= quietMs && now - lastFailure >= quietMs
}
