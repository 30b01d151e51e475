/** Damage inside the archive of a guest, which its size and checksum do not show. */

import type {Autopilot} from '../core/autopilot.js'
import type {ServiceSettings} from '../core/settings/settings.js'
import {primaryTarget} from '../core/settings/target.js'
import type {Damage, Receipt} from '../core/state/catalog-records.js'
import {assess} from './catalog/verdict.js'
import {reviewTarget} from './findings.js'

/** Describes an archive that our reader or zstd has found incomplete or corrupt. */
export function archiveDamage({id}: Receipt, reason: string): Damage {
  return {message: `backup ${id} cannot be restored: ${reason}`, isStoredWrong: true}
}

/** Clears the `archiveDamage` of a guest's backups that have passed a restore test since, whichever command ran it. */
export function clearRefutedDamage(autopilot: Autopilot, service: ServiceSettings): void {
  const {catalog, settings, testRecord, timing} = autopilot
  const target = primaryTarget(settings, service)
  for (const replica of catalog.replicas(target)) {
    const {cause} = assess(replica)
    if (cause?.kind !== 'damaged' || !cause.isStoredWrong) continue

    // A live restore does not read the whole archive.
    const {id} = replica.receipt
    const passed = testRecord
      ?.list()
      .find(({backup, restore, result}) => backup?.volume === id && result === 'booted' && restore !== 'live')
    if (passed === undefined || Date.parse(passed.testedAt) < cause.at) continue

    catalog.observe(target, id, {kind: 'restored', at: timing.now()})
    reviewTarget(autopilot, target)
  }
}
