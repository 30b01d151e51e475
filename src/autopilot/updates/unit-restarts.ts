/** Counts the restarts of systemd units. A unit that crashes every few seconds is active at almost every check. */

import {ok} from 'neverthrow'
import {fail} from '../../domain/failure.js'
import type {Clock} from '../../domain/time/clock.js'
import type {Baseline} from '../core/settings/update.js'
import {showUnits, type Execute} from './units.js'

/** One restart proves nothing, because a unit may start before its database. */
const MIN_RESTARTS = 2
/** A unit that has run for this long is stable, whatever it did before. */
const STABLE_MS = 10 * 60_000
const SAMPLE_MS = 10_000

/** By unit: systemd's counter at the last check, and the restarts since the first one. */
export type Restarts = Map<string, {readonly counter: number; readonly total: number}>

/** Adds the units that keep restarting already, for which an update is not to blame. Fails like `execute`. */
export async function withRepeating(baseline: Baseline, execute: Execute, clock: Clock, signal?: AbortSignal) {
  const first = await readCounters(execute, baseline.running)
  const isRecent = (startedAt: number): boolean => clock.now() - startedAt < STABLE_MS
  const unstable = first
    .unwrapOr([])
    .filter(({counter, startedAt}) => counter > 0 && (!startedAt || isRecent(startedAt)))
  if (unstable.length === 0) return first.map(() => baseline)

  await clock.sleep(SAMPLE_MS, signal)
  const names = unstable.map(({name}) => name)
  return (await readCounters(execute, names)).map((later): Baseline => {
    const again = unstable.filter(
      ({counter, startedAt}, index) =>
        later[index]!.counter > counter || (counter > MIN_RESTARTS && isRecent(startedAt)),
    )
    return {...baseline, repeating: again.map(({name}) => name)}
  })
}

/** Fails with `check-failed` if a unit has restarted since the last call, and not for the first time. */
export async function checkRestarts(execute: Execute, {repeating = [], running}: Baseline, seen: Restarts) {
  const names = running.filter((name) => !repeating.includes(name))
  return (await readCounters(execute, names)).andThen((units) => {
    const problems: string[] = []
    for (const {counter, name} of units) {
      const last = seen.get(name) ?? {counter, total: 0}
      // A start by hand or a reboot resets the counter.
      const total = last.total + Math.max(counter - last.counter, 0)
      seen.set(name, {counter, total})
      if (total > last.total && total >= MIN_RESTARTS) problems.push(`${name} keeps restarting`)
    }

    return problems.length === 0 ? ok() : fail('check-failed', problems.join(', '))
  })
}

async function readCounters(execute: Execute, names: readonly string[]) {
  return (await showUnits(execute, names)).map((units) =>
    names.map((name) => {
      const {ActiveEnterTimestamp = '', NRestarts} = units.get(name) ?? {}
      const startedAt = Date.parse(ActiveEnterTimestamp.replace(/^\S+ (\S+) (\S+) UTC$/, '$1T$2Z'))
      return {name, counter: Number(NRestarts) || 0, startedAt}
    }),
  )
}
