import {err, type Result} from 'neverthrow'
import {fail, type Failure} from '../../../domain/failure.js'
import type {Autopilot} from '../../core/autopilot.js'
import {bundleTargets, PRIMARY, storesFiles} from '../../core/settings/target.js'
import {missingLogins} from '../kit/printed.js'
import {openRecovery} from './open.js'
import {planRecovery} from './plan.js'
import type {RecoveryHost} from './read-bundle.js'
import type {RecoveryPlan} from './types.js'

/**
 * Plans a dry run of a disaster recovery. It reads the backed-up configuration from a secondary destination, or from
 * the primary one if no other can store it. Fails with `not-found` if no destination stores the configuration. Also
 * returns the failures of `openRecovery`.
 */
export async function rehearseRecovery(
  host: RecoveryHost,
  autopilot: Autopilot,
): Promise<Result<RecoveryPlan, Failure>> {
  if (bundleTargets(autopilot.settings).length === 0) {
    return fail('not-found', 'cannot rehearse a recovery: no destination holds a recovery bundle (config backup)', {
      hint: 'Set backup.root or add a restic repository to backup.copies, and leave backup.export_cluster on. Without a recovery bundle, the cluster settings cannot be recovered',
    })
  }

  const copies = autopilot.settings.copies.filter(({backup}) => storesFiles(backup)).map(({name}) => name)
  const failures: Failure[] = []
  for (const from of copies.length === 0 ? [PRIMARY] : copies) {
    const source = {from}
    const opened = await openRecovery(host, source)
    if (opened.isOk()) {
      return planRecovery({
        autopilot,
        bundle: {...opened.value.bundle, warnings: await missingLogins(autopilot)},
        request: {source, map: [], only: []},
        isRehearsal: true,
      })
    }

    failures.push(opened.error)
  }

  return err(failures[0]!)
}
