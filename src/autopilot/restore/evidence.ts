import {volumeFileName} from '../../domain/backup/archive.js'
import {conclusiveTest, isFailedRestore} from '../../domain/restore-test/recorded.js'
import {hasPassed, testOfStep, type ServiceTest} from '../backup/catalog/test-outcome.js'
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
    failedTest: isInCluster(service) ? guestTests(autopilot, history) : serviceTests(autopilot, service, history),
  }
}

/**
 * A test of the same archive at another destination counts if the backup has no conclusive test of its own. A second
 * Proxmox storage gets a new archive from the guest, so the run cannot identify it.
 */
function guestTests({testRecord}: Autopilot, history: readonly Backup[]): Evidence['failedTest'] {
  const tests = testRecord?.list() ?? []
  const originals = new Map(history.map(({id, volume}) => [id, volume]))
  const archiveOf = (id: string): string => originals.get(id) ?? volumeFileName(id)
  // Data that cannot be read at one destination may be intact at the others.
  const shared = tests.filter((test) => !test.unreadable && !isFailedRestore(test))
  return ({id, volume = volumeFileName(id)}) => {
    const test =
      conclusiveTest(tests.filter(({backup}) => backup?.volume === id)) ??
      conclusiveTest(shared.filter(({backup}) => backup !== undefined && archiveOf(backup.volume) === volume))
    return test?.result === 'failed' ? {reason: test.reason, isUnreadable: isFailedRestore(test)} : undefined
  }
}

/** The latest test of the same run at another destination counts if the backup has no conclusive test of its own. */
function serviceTests({state}: Autopilot, {name}: ServiceSettings, history: readonly Backup[]): Evidence['failedTest'] {
  const tests = state.stepsOf(name, MAX_TESTS, ['drill', 'restore-test']).map(testOfStep)
  const conclusive = tests.filter((test) => test.result === 'failed' || hasPassed(test))
  const isTestOf = ({step}: ServiceTest, {id, place}: Backup): boolean =>
    step?.result?.backup === id && step.result.place === place
  const sharedRun = (test: ServiceTest): string | undefined =>
    hasPassed(test) ? history.find((backup) => isTestOf(test, backup))?.run : test.step?.result?.testedRun
  const shared = conclusive.map((test) => ({test, run: sharedRun(test)})).filter(({run}) => run !== undefined)
  return (backup) => {
    const test = conclusive.find((own) => isTestOf(own, backup)) ?? shared.find(({run}) => run === backup.run)?.test
    return test?.result === 'failed' ? test : undefined
  }
}
