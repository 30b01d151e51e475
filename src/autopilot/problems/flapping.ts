/** Recognizes a problem that keeps coming back, for its alerts and for the status of its service. */

import {isInFuture} from '../../domain/time/clock.js'
import {formatDuration} from '../../domain/time/duration.js'
import {kindOfEvent, quietPeriodMs} from '../core/settings/notification.js'
import type {Ledger} from './ledger.js'
import type {Problem} from './problem.js'

/** A problem that begins this often within the alert cooldown is unstable, and gets one alert instead of one each time. */
export const UNSTABLE_COUNT = 3

/** A service that works now, but whose outages have not ended long enough ago for an all-clear. */
export interface Flapping {
  readonly service: string
  /** The outage that has ended last. */
  readonly last: Problem
  readonly text: string
}

/** @param starts when each occurrence began, oldest first, in ms since 1970 */
export function howOften(title: string, starts: readonly number[], now: number): string {
  return `${title} ${starts.length} times in ${formatDuration((now - (starts[0] ?? now)) / 1000)}`
}

export function flappingServices(ledger: Ledger, cooldownMs: number, now: number): Flapping[] {
  const ended = ledger
    .endedSince('service', now - quietPeriodMs(cooldownMs))
    .filter(({closed}) => closed!.event !== undefined && !isInFuture(closed!.at, now))
  return [...new Map(ended.map((problem) => [problem.subject.key, problem]))].flatMap(([service, last]) => {
    const outages = ledger.thread(last.thread)
    if (outages.at(-1)?.id !== last.id) return []

    const starts = outages
      .filter(({closed, isUnstable}) => !isUnstable && !closed?.wasMuted)
      .map(({occurrences}) => occurrences[0]!.at)
      .filter((at) => last.occurrences[0]!.at - at < cooldownMs)
    const text = howOften(kindOfEvent(last.code).title, starts, last.closed!.at)
    return starts.length >= UNSTABLE_COUNT ? [{service, last, text}] : []
  })
}
