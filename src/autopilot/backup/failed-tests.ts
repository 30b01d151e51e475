/** Applies the results of restore tests to single backups and their copies. */

import {volumeFileName} from '../../domain/backup/archive.js'
import {conclusiveTest, isFailedRestore} from '../../domain/restore-test/recorded.js'
import type {Autopilot} from '../core/autopilot.js'
import type {ServiceSettings} from '../core/settings/settings.js'
import {isInCluster} from '../core/settings/target.js'
import type {Backup} from '../core/state/catalog-records.js'
import {hasPassed, MAX_TESTS, testOfStep, type ServiceTest} from './catalog/test-outcome.js'

/** Returns the failed test of a backup, if any. `isUnreadable` means that a real restore failed on the backup's data. */
export type FailedTests = (backup: Backup) => {readonly reason: string; readonly isUnreadable?: boolean} | undefined

/** Returns the backups of a service at all destinations. They can be thousands, and most services need none. */
type History = () => readonly Backup[]

export function failedTests(autopilot: Autopilot, service: ServiceSettings, history: History): FailedTests {
  return isInCluster(service) ? guestTests(autopilot, history) : serviceTests(autopilot, service, history)
}

/**
 * A test of the same archive at another destination counts if the backup has no conclusive test of its own. A second
 * Proxmox storage gets a new archive from the guest, so the run cannot identify it.
 */
function guestTests({testRecord}: Autopilot, history: History): FailedTests {
  const tests = testRecord?.list() ?? []
  const originals = new Map(history().map(({id, volume}) => [id, volume]))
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
function serviceTests({state}: Autopilot, {name}: ServiceSettings, history: History): FailedTests {
  const tests = state.stepsOf(name, MAX_TESTS, ['drill', 'restore-test']).map(testOfStep)
  const conclusive = tests.filter((test) => test.result === 'failed' || hasPassed(test))
  if (conclusive.every(hasPassed)) return () => undefined

  const backups = history()
  const isTestOf = ({step}: ServiceTest, {id, place}: Backup): boolean =>
    step?.result?.backup === id && step.result.place === place
  const sharedRun = (test: ServiceTest): string | undefined =>
    hasPassed(test) ? backups.find((backup) => isTestOf(test, backup))?.run : test.step?.result?.testedRun
  const shared = conclusive.map((test) => ({test, run: sharedRun(test)})).filter(({run}) => run !== undefined)
  return (backup) => {
    const test = conclusive.find((own) => isTestOf(own, backup)) ?? shared.find(({run}) => run === backup.run)?.test
    return test?.result === 'failed' ? test : undefined
  }
}
