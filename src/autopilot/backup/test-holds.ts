import type {Autopilot} from '../core/autopilot.js'
import type {ServiceSettings} from '../core/settings/settings.js'
import {targetsOf} from '../core/settings/target.js'
import type {Hold} from '../core/state/catalog-records.js'
import {lastPassedTest, testedBackupId, testHistory} from './catalog/test-outcome.js'

/**
 * Protects the last backup that passed a restore test while the service fails its test, because no later backup may
 * come back. If that backup is gone, the hold falls to the newest one from before its test.
 */
export function testHolds(autopilot: Autopilot, service: ServiceSettings): Hold[] {
  if (testHistory(autopilot, service).current?.result !== 'failed') return []

  const passed = lastPassedTest(autopilot, service)
  if (passed === undefined) return []

  const id = testedBackupId(passed)
  const tested = targetsOf(autopilot.settings, service)
    .flatMap((target) => autopilot.catalog.replicas(target))
    .find(({receipt}) => receipt.id === id)
  return [tested?.receipt ?? {run: '', time: Date.parse(passed.testedAt)}]
}
