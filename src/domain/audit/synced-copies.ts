/** A sync job of Proxmox Backup Server reports success even if it copies nothing. Only the lists of both storages show it. */

import {copyKey} from '../backup/backup.js'
import {DAY_MS} from '../time/duration.js'
import {storageNamed, timeOf, type AuditFacts, type GuestFacts} from './facts.js'
import {warning, type Fault} from './finding.js'
import {storagesInUse} from './survival.js'

/** Proxmox VE does not know the sync job's schedule. A daily one may miss a run within this time. */
const MAX_WAIT_DAYS = 2

/** A storage holds synced copies if no job writes the guest's backups to it, and it has a snapshot of a storage in use. */
export function syncFaults(subject: GuestFacts, facts: AuditFacts): Fault[] {
  const inUse = storagesInUse(subject, facts)
  const snapshots = subject.backups.filter(({storage}) => storageNamed(facts, storage)?.type === 'pbs')
  const byStorage = [...Map.groupBy(snapshots, ({storage}) => storage)]

  const faults: Fault[] = []
  for (const [target, copies] of byStorage) {
    if (inUse.includes(target)) continue

    const keys = new Set(copies.map(copyKey))
    const [source, originals = []] =
      byStorage.find(
        ([name, backups]) => inUse.includes(name) && backups.some((backup) => keys.has(copyKey(backup))),
      ) ?? []
    const copiedMs = Math.max(...copies.map(timeOf))
    const dueMs = facts.nowMs - MAX_WAIT_DAYS * DAY_MS
    if (!originals.some((backup) => timeOf(backup) > copiedMs && timeOf(backup) < dueMs)) continue

    const reason = `the synced copies on ${target} are more than ${MAX_WAIT_DAYS} days behind ${source}`
    const advice =
      'Check the sync job, its filters and its privileges: https://pbs.proxmox.com/docs/managing-remotes.html'
    faults.push(warning('sync-behind', reason, {advice}))
  }

  return faults
}
