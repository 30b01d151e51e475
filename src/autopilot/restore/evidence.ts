import {conclusiveTest, isFailedRestore} from '../../domain/restore-test/recorded.js'
import {hasPassed, testOfStep} from '../backup/catalog/test-outcome.js'
import {knownBackups} from '../backup/lookup.js'
import type {Autopilot} from '../core/autopilot.js'
import type {ServiceSettings} from '../core/settings/settings.js'
import {isInCluster, targetsOf} from '../core/settings/target.js'
import {fromRecord, type Backup} from '../core/state/catalog-records.js'
import type {Evidence} from './problems.js'

/** More than a year of daily tests. */
const MAX_TESTS = 400

/** Collects the findings and test results of a service, without contacting a destination. */
export function evidenceFor(
  autopilot: Autopilot,
  service: ServiceSettings,
  found: readonly Backup[],
  newest: Backup,
): Evidence {
  const known = targetsOf(autopilot.settings, service).flatMap((target) => knownBackups(autopilot, target))
  const findings = [...autopilot.catalog.openFindings(service.name)]
  // The state database has findings only for backups made with this config file. Others have them in their receipt.
  if (newest.from !== undefined) {
    for (const record of newest.findings ?? []) {
      if (!findings.some(({id}) => id === record.id)) findings.push(fromRecord(record))
    }
  }

  const history = [...found, ...known]
  return {
    history,
    now: autopilot.timing.now(),
    findings,
    failedTest: isInCluster(service) ? guestTests(autopilot) : serviceTests(autopilot, service),
  }
}

function guestTests({testRecord}: Autopilot): Evidence['failedTest'] {
  const tests = testRecord?.list() ?? []
  return ({id}) => {
    const test = conclusiveTest(tests.filter(({backup}) => backup?.volume === id))
    return test?.result === 'failed' ? {reason: test.reason, isUnreadable: isFailedRestore(test)} : undefined
  }
}

function serviceTests({state}: Autopilot, {name}: ServiceSettings): Evidence['failedTest'] {
  const tests = state.stepsOf(name, MAX_TESTS, ['drill', 'restore-test']).map(testOfStep)
  const conclusive = tests.filter((test) => test.result === 'failed' || hasPassed(test))
  return ({id, place}) => {
    const test = conclusive.find(({step}) => step?.result?.backup === id && step.result.place === place)
    return test?.result === 'failed' ? test : undefined
  }
}
