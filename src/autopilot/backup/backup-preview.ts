import {ok, safeTry, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../domain/failure.js'
import type {Prose} from '../../domain/text/advice.js'
import type {Autopilot} from '../core/autopilot.js'
import {withNamesake} from '../core/settings/known-guest.js'
import type {ServiceSettings} from '../core/settings/settings.js'
import {primaryTarget} from '../core/settings/target.js'
import {expiredAt} from './prune.js'
import {scanTarget, type ScanBatch} from './scan.js'

/** The preview of a service's backup for `--dry-run`. */
export interface BackupPreview {
  readonly service: string
  readonly destination: string
  /** Old backups that would be deleted. */
  readonly delete: readonly string[]
  readonly warnings?: readonly Prose[]
}

/** Returns where a backup would be stored now, and which old ones would be deleted. */
export function previewBackup(
  autopilot: Autopilot,
  service: ServiceSettings,
  batch?: ScanBatch,
): ResultAsync<BackupPreview, Failure> {
  const target = primaryTarget(autopilot.settings, service)
  const time = autopilot.timing.now()
  return safeTry(async function* () {
    const destination = yield* autopilot.drivers.destination(target)
    const source = autopilot.drivers.source(service)
    yield* source.check(batch)
    const reason = destination.accepts.includes('fileSet') ? await source.whyNoFileSet?.() : undefined
    const description = yield* destination.describe(batch)
    yield* scanTarget(autopilot, target, {batch})
    const receipt = {id: '', run: '', time, sizeBytes: 0}
    const planned = {receipt, observations: [{kind: 'read', at: time, sizeBytes: 0} as const]}
    const expired = expiredAt(autopilot, target, time, [planned])
    return ok({
      service: service.name,
      destination: description,
      delete: expired.map(({id}) => id),
      ...(reason !== undefined && {warnings: [`each backup reads all files, as one tar stream: ${reason}`]}),
    })
  }).mapErr((failed) => withNamesake(failed, autopilot.state.guests(), service.name))
}
