import {defined} from '../../../domain/defined.js'
import {nextScheduled} from '../../../domain/time/schedule.js'
import {targetStatus} from '../../backup/catalog/target-status.js'
import {hasPassed, testHistory} from '../../backup/catalog/test-outcome.js'
import type {Autopilot} from '../../core/autopilot.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import {primaryTarget} from '../../core/settings/target.js'
import {dueForTest, longestUntested, type TestCandidate} from './due.js'

/** How many services `autopilot backup test` tests if the user names none. */
const ON_REQUEST = 3

interface Candidate extends TestCandidate {
  readonly service: ServiceSettings
  /** True if a test has failed, and there is a new backup since the last attempt. */
  readonly needsRetest: boolean
}

/** Chooses the services that have gone longest without a test, whether or not they are due. */
export function chooseServicesToTest(autopilot: Autopilot, services: readonly ServiceSettings[]): ServiceSettings[] {
  const {settings, timing} = autopilot
  return longestUntested(candidatesAmong(autopilot, services), timing.now())
    .slice(0, settings.restoreTests.perRound ?? ON_REQUEST)
    .map(({service}) => service)
}

/** Chooses the services for a scheduled run. Skips those that have no backup yet, which has an alert of its own. */
export function servicesDueForTest(autopilot: Autopilot, schedule: string): ServiceSettings[] {
  const {catalog, settings, timing} = autopilot
  const services = settings.services.filter(({name}) => catalog.hasReplicas(name))
  const now = timing.now()
  const nextRunAt = (nextScheduled(schedule, now / 1000, settings.timeZone) ?? Infinity) * 1000
  const candidates = candidatesAmong(autopilot, services)
  const regular =
    settings.restoreTests.perRound === undefined
      ? dueForTest(candidates, now, nextRunAt).map(({service}) => service)
      : chooseServicesToTest(autopilot, services)
  const retests = candidates.filter(({needsRetest}) => needsRetest).map(({service}) => service)
  return [...new Set([...retests, ...regular])]
}

function candidatesAmong(autopilot: Autopilot, services: readonly ServiceSettings[]): Candidate[] {
  const recorded = autopilot.testRecord?.list()
  const candidates: Candidate[] = []
  for (const service of services) {
    if (!service.backup || service.restoreTest === undefined) continue

    const {current, latest} = testHistory(autopilot, service, recorded)
    const lastTest = latest && {at: Date.parse(latest.testedAt), hasPassed: hasPassed(latest)}
    const newest = () =>
      targetStatus(autopilot, primaryTarget(autopilot.settings, service), autopilot.timing.now()).newest
    const needsRetest = current?.result === 'failed' && (newest()?.time ?? 0) > (lastTest?.at ?? 0)
    candidates.push({service, needsRetest, priority: service.restoreTest.priority, ...defined({lastTest})})
  }

  return candidates
}
