import {failedTests} from '../backup/failed-tests.js'
import {knownBackups} from '../backup/lookup.js'
import type {Autopilot} from '../core/autopilot.js'
import type {ServiceSettings} from '../core/settings/settings.js'
import {targetsOf} from '../core/settings/target.js'
import {fromRecord, type Backup} from '../core/state/catalog-records.js'
import type {Evidence} from './problems.js'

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
    failedTest: failedTests(autopilot, service, () => history),
  }
}
