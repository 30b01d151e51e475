/** Keeps the timelines that `unstable.ts` judges, and what the checks have seen of containers. */

import {isDeepStrictEqual} from 'node:util'
import type {Autopilot} from '../core/autopilot.js'
import {isInconclusive} from '../core/settings/check-outcome.js'
import {CRASH_WINDOW_MS, type ContainerNews, type SeenContainer} from '../core/settings/crashes.js'
import type {Health} from '../core/settings/health.js'
import {isOfService, monitored, type Monitored} from '../core/settings/monitored.js'
import {quietPeriodMs} from '../core/settings/notification.js'
import {StoredValue, type ValueStore} from '../core/state/stored-value.js'
import type {Judged} from './health-problems.js'
import {CALM, withResult, type CheckResult, type TimedCrash, type Timeline} from './unstable.js'

/** By the name of a service or of its external URL. A healthy service has none. */
const TIMELINE = new StoredValue<Timeline>('check-timeline')
/** By service name. */
const SEEN = new StoredValue<readonly SeenContainer[]>('seen-containers')

/** Returns what the last recorded check of a service has seen of its containers. */
export function seenContainers(state: ValueStore, service: string): readonly SeenContainer[] {
  return SEEN.get(state, service) ?? []
}

/** Returns the other services whose containers provide the network of this one's, such as a VPN client. */
export function providingServices({settings, state}: Autopilot, service: string): Monitored[] {
  const own = seenContainers(state, service)
  const ids = own.flatMap(({providers = []}) => providers).filter((id) => !own.some((container) => container.id === id))
  if (ids.length === 0) return []

  return settings.monitoring.services
    .filter(({name}) => seenContainers(state, name).some(({id}) => ids.includes(id)))
    .map(({name}) => monitored('service', name))
}

/** Combines what the checks of one service have reported. Two of them may watch the same container. */
export function mergeNews(all: readonly ContainerNews[]): ContainerNews {
  const reporterOf = (id: string) => all.find(({seen}) => seen.some((container) => container.id === id))
  return {
    seen: all.flatMap((news) => news.seen.filter(({id}) => reporterOf(id) === news)),
    crashes: all.flatMap((news) => news.crashes.filter(({id}) => reporterOf(id) === news)),
    wasRestartedByHand: all.some((news) => news.wasRestartedByHand),
  }
}

export function forgetTimeline(state: ValueStore, {name}: Monitored): void {
  TIMELINE.delete(state, name)
  SEEN.delete(state, name)
}

/**
 * Adds results to the timeline of a service, and returns why it is unstable. Call it in a transaction.
 * @param attempts the results of one service from one call of the monitor, oldest first
 * @param last its health before them
 * @param isExcused true during maintenance, and while a dependency fails
 */
export function judgeStability(
  {settings, state}: Autopilot,
  attempts: readonly Judged[],
  last: Health | undefined,
  isExcused: boolean,
): Timeline['unstable'] {
  const {health, observation} = attempts.at(-1)!
  if (!isOfService(health)) return undefined

  // Each attempt has compared the containers with the same record. Another process may have counted that news already.
  const {containers} = observation
  const isNews = containers !== undefined && isSameJson(containers.known, seenContainers(state, health.name))
  const news = isNews ? containers : undefined
  if (news !== undefined) SEEN.set(state, health.name, news.seen)

  const stored = TIMELINE.get(state, health.name) ?? CALM
  const quietMs = quietPeriodMs(settings.cooldownMs)
  // The owner has removed the container that kept crashing, or has waived it.
  const culprit = stored.unstable?.container
  const isGone = culprit !== undefined && news?.seen.length && !news.seen.some(({name}) => name === culprit)
  let timeline = isGone ? CALM : stored
  if (news?.wasRestartedByHand) timeline = withResult(timeline, {at: health.checkedAt, outcome: 'excused'}, quietMs)

  for (const attempt of attempts) {
    const {checkedAt: at, problem: reason} = attempt.health
    const crashes = attempt.health === health && news !== undefined ? timedCrashes(news, at, last) : []
    if (attempt.observation.isRepeated && crashes.length === 0) continue

    timeline = withResult(timeline, {at, outcome: outcomeOf(attempt, isExcused), reason, crashes}, quietMs)
  }

  if (isDeepStrictEqual(timeline, CALM)) {
    if (stored !== CALM) TIMELINE.delete(state, health.name)
  } else {
    TIMELINE.set(state, health.name, timeline)
  }

  return timeline.unstable
}

const isSameJson = (a: unknown, b: unknown): boolean => JSON.stringify(a) === JSON.stringify(b)

function outcomeOf({health: {state}, observation}: Judged, isExcused: boolean): CheckResult['outcome'] {
  if (state === 'down') return 'outage'
  if (isExcused || isInconclusive(observation.problem)) return 'excused'
  if (state === 'up') return 'passed'
  return state === 'failing' ? 'failed' : 'excused'
}

/** A crash without a time is known to be recent only if the previous check was. */
function timedCrashes({crashes}: ContainerNews, now: number, last: Health | undefined): TimedCrash[] {
  const isRecent = last !== undefined && now - last.checkedAt <= CRASH_WINDOW_MS
  return crashes
    .filter(({agoMs}) => agoMs !== undefined || isRecent)
    .map(({agoMs = 0, id, name}) => ({id, name, at: now - agoMs}))
}
