/** Keeps the autopilot quiet about destinations with `enabled: false`. */

import type {Autopilot} from '../core/autopilot.js'
import {copyTargets, isActive, withExport, type BackupTarget} from '../core/settings/target.js'
import type {StoredFinding} from '../core/state/catalog-records.js'
import {StoredValue} from '../core/state/stored-value.js'
import {isRecentEnough} from './requested-deletions.js'

/** When a destination was last seen paused, in ms since 1970, by its name. */
const LAST_PAUSED = new StoredValue<number>('last-paused')

/** True if a destination was paused so recently that a copy from then would not be overdue yet. */
export function isJustResumed(autopilot: Autopilot, target: BackupTarget, now: number): boolean {
  const pausedAt = LAST_PAUSED.get(autopilot.state, target.destination.name)
  return pausedAt !== undefined && isRecentEnough(autopilot, target, pausedAt, now)
}

/** True if a finding concerns a paused destination. */
export function isAboutPaused({settings}: Autopilot, {destination}: StoredFinding): boolean {
  return settings.copies.some(({isPaused, name}) => isPaused && name === destination)
}

/**
 * Ends the findings and problems about paused destinations without an all-clear, because nothing was repaired. A problem
 * that still exists is found again after the pause.
 */
export function dismissPaused(autopilot: Autopilot): void {
  const {catalog, ledger, settings, state, timing} = autopilot
  const paused = copyTargets(settings, withExport(settings)).filter((target) => !isActive(target))
  if (paused.length === 0) return

  const names = new Set(paused.map(({destination}) => destination.name))
  for (const name of names) LAST_PAUSED.set(state, name, timing.now())

  for (const finding of catalog.openFindings().filter((open) => isAboutPaused(autopilot, open))) {
    catalog.forgetFinding(finding)
  }

  ledger.report(({subject}) => names.has(subject.destination ?? ''), [], {text: 'the destination was paused'})
}
