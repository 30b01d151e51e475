/** Keeps the autopilot quiet about destinations with `enabled: false`. */

import type {Autopilot} from '../core/autopilot.js'
import {copyTargets, isActive, withExport} from '../core/settings/target.js'
import type {StoredFinding} from '../core/state/catalog-records.js'
import {Outbox} from '../notifications/outbox.js'
import {subjectOf} from './finding-alerts.js'

/** True if a finding concerns a paused destination. */
export function isAboutPaused({settings}: Autopilot, {destination}: StoredFinding): boolean {
  return settings.copies.some(({isPaused, name}) => isPaused && name === destination)
}

/**
 * Ends the findings and alerts about paused destinations without an all-clear, because nothing was repaired. A problem
 * that still exists is found again after the pause.
 */
export function dismissPaused(autopilot: Autopilot): void {
  const {catalog, settings} = autopilot
  const paused = copyTargets(settings, withExport(settings)).filter((target) => !isActive(target))
  if (paused.length === 0) return

  const outbox = autopilot.part(Outbox)
  for (const finding of catalog.openFindings().filter((open) => isAboutPaused(autopilot, open))) {
    catalog.forgetFinding(finding)
    outbox.dismiss(subjectOf(finding))
  }

  // The alert about a failed copy has no finding.
  for (const {name} of paused) outbox.dismiss({topic: 'backup', id: name})
}
