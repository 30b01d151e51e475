/** Damage inside the archive of a guest, which its size and checksum do not show. */

import {parseBackupVolume} from '../../domain/backup/backup.js'
import {COPY_FAILED} from '../../domain/restore-test/recorded.js'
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

/** Tells the commands without a catalog, such as `proxmox backup audit`, that a copy has found an archive damaged. */
export function recordFailedCopy(
  {installation, testRecord, timing}: Autopilot,
  {id, time}: Receipt,
  reason: string,
): void {
  const {type, vmid} = parseBackupVolume(id) ?? {}
  if (type === undefined || vmid === undefined) return

  const warning = testRecord?.add({
    vmid,
    type,
    result: 'failed',
    reason: COPY_FAILED + reason,
    testedAt: new Date(timing.now()).toISOString(),
    backup: {time: new Date(time).toISOString(), volume: id},
    leftOut: [],
    removed: [],
    warnings: [],
  })
  if (warning !== undefined) installation.onWarning?.(warning)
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
