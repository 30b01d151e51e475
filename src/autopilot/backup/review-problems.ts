/** Closes the problems that no source would report on again, because what ends them has happened elsewhere. */

import type {Autopilot} from '../core/autopilot.js'
import type {ServiceSettings} from '../core/settings/settings.js'
import {closeUnconfigured} from '../monitoring/departures.js'
import {recovered} from '../problems/ledger.js'
import {changedAt, type Ending, type Problem} from '../problems/problem.js'
import {readBackupFacts} from './catalog/backup-facts.js'
import {hasPassed, testHistory} from './catalog/test-outcome.js'
import {isUpdateSettled} from './catalog/update-status.js'
import {listOpenFindings} from './findings.js'

/** Brings the ledger up to date with settings that were just loaded. Sends no requests, and usually writes nothing. */
export function reviewProblems(autopilot: Autopilot): void {
  closeUnconfigured(autopilot)
  listOpenFindings(autopilot)
  closeSuperseded(autopilot)
}

/** Closes the failures that a Proxmox job, `proxmox backup test` or an update check has made obsolete. */
export function closeSuperseded(autopilot: Autopilot): void {
  const {ledger, settings, state} = autopilot
  for (const problem of ledger.open()) {
    const {subject} = problem
    const service = settings.services.find(({name}) => name === subject.key)
    const ending = service && laterEvidence(autopilot, service, problem)
    // A run that is in progress reports its own result.
    if (ending !== undefined && !state.isRunning(subject.key)) ledger.report([subject], [], ending)
  }
}

function laterEvidence(autopilot: Autopilot, service: ServiceSettings, problem: Problem): Ending | undefined {
  const {catalog, state, timing} = autopilot
  const {kind} = problem.subject
  if (kind === 'update') return isUpdateSettled(state, service.name) ? {text: 'there is nothing to update'} : undefined
  if (kind === 'backup') {
    const {isOwn, savedAt = 0} = readBackupFacts(autopilot, service, catalog.openFindings(), timing.now())
    return !isOwn && savedAt > changedAt(problem) ? recovered('a backup job has backed it up since') : undefined
  }

  if (kind !== 'restore-test' && kind !== 'untested') return undefined

  const {current} = testHistory(autopilot, service)
  // The times of tests have whole seconds.
  if (current === undefined || Date.parse(current.testedAt) + 1000 <= changedAt(problem)) return undefined
  if (kind === 'untested') return current.result === 'skipped' ? undefined : {text: 'a backup was tested'}
  return hasPassed(current) ? recovered('a later backup passed its test') : undefined
}
