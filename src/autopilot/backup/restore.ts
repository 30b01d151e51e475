import fs from 'node:fs'
import path from 'node:path'
import {err, ok, ResultAsync, type Result} from 'neverthrow'

import {defined} from '../../domain/defined.js'
import {fail, failure, type Failure} from '../../domain/failure.js'
import {shellWord} from '../../domain/text/shell-words.js'
import {makePlan, type Plan, type TaskResult} from '../../services/operation/plan.js'
import type {Autopilot} from '../autopilot.js'
import type {Programs} from '../programs/program.js'
import type {ServiceFiles} from '../services/kind.js'
import {disksOf} from '../services/inner-parts.js'
import {filesOf} from '../services/list.js'
import type {ServiceSettings} from '../settings/settings.js'
import {BackupCheck, UNSIGNED, type FoundBackup} from './check.js'
import {unlockFiles} from './host-files.js'
import {restorableRoots} from './places.js'
import {BackupStores} from './stores.js'

export interface RestoredFiles extends TaskResult {
  readonly service: string
  readonly backup: string
  readonly time: string
  /** Origin of the backup if it was not made of this service on this computer: `another computer (attic)`. */
  readonly from?: string
  /** Folder with the restored files; `/` if they were restored to their original places. */
  readonly target: string
}

/** Restores the files of services. */
export class FileRestore {
  constructor(private readonly autopilot: Autopilot) {}

  /**
   * @param target an absolute path; undefined to overwrite the present files
   * @param isNamed true if the user has chosen exactly this backup
   */
  async plan(
    service: ServiceSettings,
    backup: FoundBackup,
    {isNamed, target}: {readonly target?: string | undefined; readonly isNamed: boolean},
  ): Promise<Result<Plan<RestoredFiles, RestoredFiles>, Failure>> {
    // An interrupted restore of this backup to the same folder is completed.
    const isBegun = this.autopilot.state
      .openRestores(service.name)
      .some(
        ({result}) => result?.['target'] === target && (result?.['from'] as FoundBackup | undefined)?.id === backup.id,
      )
    const isFree = target === undefined || isBegun ? ok(undefined) : isEmptyOrNew(target)
    const refused = target === undefined ? await this.refusedInPlace(service, backup, isNamed) : isFree
    if (refused.isErr()) return err(refused.error)
    const preview: RestoredFiles = {
      ...{service: service.name, backup: backup.id, time: new Date(backup.time).toISOString()},
      ...{...defined({from: backup.from}), target: target ?? '/'},
    }
    return ok(
      makePlan({
        preview,
        destructive: target === undefined,
        apply: () => new ResultAsync(this.restore(service, backup, target)).map(() => preview),
      }),
    )
  }

  private async refusedInPlace(
    service: ServiceSettings,
    backup: FoundBackup,
    isNamed: boolean,
  ): Promise<Result<void, Failure>> {
    const {programs} = this.autopilot
    const {name} = service
    const {checkInPlace, onlyCopies} = filesOf(service)
    if (onlyCopies !== undefined)
      return fail('not-supported', `cannot restore ${name} in place: ${onlyCopies.reason}`, {hint: onlyCopies.hint})
    const possible = await checkInPlace?.(service, programs)
    if (possible?.isErr() === true) return possible
    const {from, id, state} = backup
    const paths = await restorableRoots(service, programs)
    const {missing} = await disksOf(service.host, paths.unwrapOr([]), programs)
    if (missing[0] !== undefined) {
      return fail('refused', `no disk is mounted in ${missing[0]}, although /etc/fstab has one`, {
        hint: `To mount it: mount ${shellWord(missing[0])}. If there is none any more, remove it from /etc/fstab`,
      })
    }

    return isNamed || (from === undefined && state !== 'unknown')
      ? ok(undefined)
      : fail('refused', from === undefined ? `${id} ${UNSIGNED}` : `${name} has only backups from ${from}`, {
          hint: `To overwrite its files with the newest one: --in-place --backup ${shellWord(id)}`,
        })
  }

  private async restore(
    service: ServiceSettings,
    backup: FoundBackup,
    target: string | undefined,
  ): Promise<Result<void, Failure>> {
    const {programs, signal} = this.autopilot
    const {name} = service
    const store = await this.autopilot.part(BackupStores).holding(service, backup.place)
    if (store.isErr()) return err(store.error)
    const {afterRestore, beforeRestore}: Partial<ServiceFiles> = target === undefined ? filesOf(service) : {}
    const ready = await beforeRestore?.(service, programs)
    if (ready?.isErr() === true) return ready
    if (target !== undefined) fs.mkdirSync(target, {recursive: true, mode: 0o700})
    const stored = await store.value.restore(service, backup, target)
    if (stored.isErr() && stored.error.kind === 'check-failed') {
      // The files may also be refused because the service has other folders now.
      const kind = stored.error.details?.['reason'] === 'foreign-file' ? 'task-failed' : 'check-failed'
      await this.autopilot.part(BackupCheck).judge(service, backup, {...stored.error, kind})
      if (target !== undefined && fs.readdirSync(target).length > 0)
        return err({...stored.error, hint: `What could be read is in ${target}, but some of its files are incomplete`})
    }

    // A backup is read completely before anything is changed.
    const isPartial =
      target === undefined &&
      stored.isErr() &&
      stored.error.kind !== 'check-failed' &&
      stored.error.details?.['isUntouched'] !== true
    const restored = isPartial
      ? stored.mapErr((failed) => ({...failed, details: {...failed.details, isPartial}}))
      : stored
    if (restored.isErr() && signal.aborted) {
      return fail('interrupted', `interrupted; ${name} may be only partly restored`, {
        hint: `To restore all of it, ${target === undefined ? '' : `delete ${target} and `}run the same command again`,
      })
    }

    return restored.isErr() ? restored : ((await afterRestore?.(service, programs)) ?? ok())
  }
}

/** Deletes what a restore has left in a folder. The folder itself stays, because a disk may be mounted there. */
export async function emptyOut(folder: string, programs: Programs): Promise<void> {
  await unlockFiles(folder, programs)
  for (const name of fs.readdirSync(folder)) fs.rmSync(path.join(folder, name), {force: true, recursive: true})
}

export function isEmptyOrNew(target: string): Result<void, Failure> {
  const isFree = !fs.existsSync(target) || (fs.statSync(target).isDirectory() && fs.readdirSync(target).length === 0)
  return isFree
    ? ok(undefined)
    : err(failure('already-exists', `${target} is not an empty folder`, {hint: 'Choose a new folder'}))
}
