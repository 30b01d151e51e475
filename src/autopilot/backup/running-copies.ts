/** Tells all processes which backups are being copied. */

import type {ResultAsync} from 'neverthrow'
import {compact} from '../../domain/compact.js'
import type {Failure} from '../../domain/failure.js'
import type {Autopilot} from '../core/autopilot.js'
import {withCleanup} from '../core/drivers/payload.js'
import {repositoryAddress} from '../core/settings/location.js'
import {copyTargets, type BackupTarget} from '../core/settings/target.js'
import type {Hold} from '../core/state/catalog-records.js'
import {StoredValue} from '../core/state/stored-value.js'

/** The backup that is being copied, by `BackupTarget.name`. A killed process leaves its entry behind. */
const COPIED_BACKUP = new StoredValue<Hold>('copied-backup')

/** Keeps retention from deleting a backup while `copy` runs. The caller must hold the lock of `target`. */
export function holdWhileCopying<T>(
  {state}: Autopilot,
  target: BackupTarget,
  {run, time}: Hold,
  copy: () => ResultAsync<T, Failure>,
): ResultAsync<T, Failure> {
  COPIED_BACKUP.set(state, target.name, {run, time})
  return withCleanup(copy(), async () => COPIED_BACKUP.delete(state, target.name))
}

/** Returns the backups that are being copied from a target. */
export function copyHolds(autopilot: Autopilot, {destination, service}: BackupTarget): Hold[] {
  return destination.isPrimary ? beingCopied(autopilot, copyTargets(autopilot.settings, [service])) : []
}

/** Returns the backups whose running copies a write to `target` could have to wait for. */
export function copiesAhead(autopilot: Autopilot, target: BackupTarget): Hold[] {
  const {destination} = target
  if (repositoryAddress(destination.backup) === undefined) return beingCopied(autopilot, [target])
  return beingCopied(autopilot, copyTargets({copies: [destination]}, autopilot.settings.services))
}

function beingCopied({state}: Autopilot, targets: readonly BackupTarget[]): Hold[] {
  const locked = targets.filter(({name}) => state.checkUnlocked(name).isErr())
  return compact(locked.map(({name}) => COPIED_BACKUP.get(state, name)))
}
