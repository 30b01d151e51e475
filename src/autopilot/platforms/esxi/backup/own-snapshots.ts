import {createHash} from 'node:crypto'
import os from 'node:os'
import {err, ok, safeTry, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../../../domain/failure.js'
import type {Esxi} from '../api/client.js'
import {
  createSnapshot,
  needsConsolidation,
  removeSnapshot,
  settledSnapshots,
  type VmSnapshot,
} from '../api/snapshots.js'
import type {Vm} from '../api/vms.js'
import type {Context} from '../context.js'

const NAME = /^homelab-backup-([\da-f]{8})-(\d{8}-\d{6}-[\da-z]{4})$/
const DESCRIPTION = 'Freezes the disks during a backup. The homelab autopilot removes this snapshot.'

/**
 * Returns an ID that is unique to this service and homelab installation. It goes into the names of ESXi snapshots, so
 * that a later backup can delete its own leftovers without touching anyone else's.
 */
function ownerOf({autopilot, service}: Context): string {
  const identity = [os.hostname(), autopilot.installation.stateFolder, service.name]
  return createHash('sha256').update(JSON.stringify(identity)).digest('hex').slice(0, 8)
}

interface BackupSnapshot extends VmSnapshot {
  readonly isQuiesced: boolean
  readonly warnings: readonly string[]
}

/**
 * Takes a VM snapshot for a backup. If quiescing the guest's filesystems is configured but fails, takes a
 * crash-consistent snapshot and returns a warning. Passes on the failures of `createSnapshot`.
 */
export function takeSnapshot(context: Context, vm: Vm, run: string): ResultAsync<BackupSnapshot, Failure> {
  const {esxi, settings} = context
  const name = `homelab-backup-${ownerOf(context)}-${run}`
  const take = (quiesce: boolean, ...reasons: readonly string[]): ResultAsync<BackupSnapshot, Failure> =>
    createSnapshot(esxi, vm, {name, description: DESCRIPTION, quiesce}).map((snapshot) => ({
      ...snapshot,
      isQuiesced: quiesce,
      warnings: reasons.map((reason) => `the backup is only crash-consistent: ${reason}`),
    }))
  if (settings.backupMode !== 'quiesce' || !vm.isRunning) return take(false)
  if (!vm.hasTools) return take(false, 'quiescing (freezing the filesystems) needs VMware Tools, which are not running')
  return take(true).orElse((failed) => (failed.kind === 'task-failed' ? take(false, failed.message) : err(failed)))
}

/**
 * Removes the ESXi snapshots that were taken to back up this service, and returns warnings. Snapshots are found by
 * name, because a snapshot's ID is unknown if the reply to its creation request was lost. Passes on the failures of
 * `removeSnapshot`.
 */
export function removeOwnSnapshots(context: Context, esxi: Esxi, vm: Vm): ResultAsync<readonly string[], Failure> {
  const {state} = context.autopilot
  // A snapshot is also ours if its name contains the ID of one of our finished runs. This finds leftovers from before
  // the service was renamed or the autopilot was moved.
  const isFinishedRun = (run: string): boolean => state.runs(1, run).length > 0 && !state.activeRuns().has(run)
  return safeTry(async function* () {
    const warnings: string[] = []
    for (const snapshot of yield* settledSnapshots(esxi, vm)) {
      const [, owner, run] = NAME.exec(snapshot.name) ?? []
      if (run === undefined) continue
      if (owner === ownerOf(context) || isFinishedRun(run)) {
        yield* removeSnapshot(esxi, vm, snapshot)
      } else {
        warnings.push(
          `${vm.name} has the snapshot ${snapshot.name}, which another backup run created. If that run has ended, delete the snapshot`,
        )
      }
    }

    if (yield* needsConsolidation(esxi, vm)) {
      warnings.push(
        `the disks of ${vm.name} need consolidation. In the Host Client, choose Snapshots > Consolidate disks`,
      )
    }

    return ok(warnings)
  })
}
