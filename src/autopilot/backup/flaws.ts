/** What is known to be wrong with the data in a backup, although its size and checksum match. */

import type {Autopilot} from '../core/autopilot.js'
import type {ServiceSettings} from '../core/settings/settings.js'
import {isAboutTornCopy} from '../core/settings/stored-messages.js'
import {targetsOf} from '../core/settings/target.js'
import type {Backup, StoredFinding} from '../core/state/catalog-records.js'
import {isNewer} from './catalog/selection.js'
import {isExternalBackup} from './external.js'
import {failedTests} from './failed-tests.js'
import {knownBackups} from './lookup.js'

/** A backup as lists show it. */
export interface JudgedBackup extends Omit<Backup, 'state'> {
  readonly state: Backup['state'] | 'problem'
}

/**
 * Returns a function that says why a backup of a service may not come back: it has failed a test, or it has a database
 * or store that changed while it was read. Data that the backup leaves out does not count.
 * @param found the backups that the catalog may not know
 */
export function flawFinder(
  autopilot: Autopilot,
  service: ServiceSettings,
  found: readonly Backup[] = [],
): (backup: Backup) => string | undefined {
  const listKnown = () => targetsOf(autopilot.settings, service).flatMap((target) => knownBackups(autopilot, target))
  const failedTest = failedTests(autopilot, service, () => [...found, ...listKnown()])
  const unloadable = autopilot.catalog.openFindings(service.name).filter(({code}) => code === 'dump-not-loadable')
  const known = unloadable.length === 0 ? [] : listKnown()
  // The backup that was the newest when a dump first failed to load, and all later ones.
  const wasTested = (backup: Backup, {openedAt}: StoredFinding): boolean =>
    backup.from === undefined && !known.some((other) => isNewer(other, backup) && other.time <= openedAt)

  return (backup) => {
    const test = failedTest(backup)
    if (test !== undefined) return test.isUnreadable ? test.reason : `it failed its test: ${test.reason}`

    const torn = backup.components?.find(({problem}) => problem !== undefined && isAboutTornCopy(problem))
    if (torn !== undefined) return `${torn.name}: ${torn.problem}`
    return unloadable.find((finding) => wasTested(backup, finding))?.message
  }
}

/** Gives the state `problem` to the backups of a service that have a flaw, unless they are damaged anyway. */
export function withFlaws(autopilot: Autopilot, service: ServiceSettings, backups: readonly Backup[]): JudgedBackup[] {
  const flawOf = flawFinder(
    autopilot,
    service,
    backups.filter((backup) => !isExternalBackup(backup)),
  )
  return backups.map((backup) => {
    const reason = backup.state === 'damaged' || isExternalBackup(backup) ? undefined : flawOf(backup)
    return reason === undefined ? backup : {...backup, state: 'problem', reason}
  })
}
