import {err, ok, type Result} from 'neverthrow'
import {safetyCopyNotes} from '../../domain/backup/safety-copy.js'
import {nameOf, guestLabel, type Guest} from '../../domain/guest.js'

import {parseBackupVolume, type Backup} from '../../domain/backup/backup.js'
import {excludedDisks} from '../../domain/backup/coverage.js'
import {readDisk} from '../../domain/device/disks.js'
import type {Failure} from '../../domain/failure.js'
import {isDiskKey} from '../../domain/guest-config/keys.js'
import {shellWord} from '../../domain/text/shell-words.js'
import {AccessRepository} from '../../repositories/access/access.js'
import {NodeStorageRepository} from '../../repositories/storage/node-storages.js'
import {isTaskStillRunning, uninterruptible, type WaitOptions} from '../operation/wait-options.js'
import {BackupChangeService} from './change.js'
import type {PreparedRestore} from './restore-request.js'
import {BackupRunService} from './run.js'
import {BackupSubmission} from './send.js'
import {Service} from '../service.js'
import type {BackupMade} from './verify.js'

/** Backs up guests before they are overwritten. */
export class SafetyCopies extends Service {
  private readonly runs = this.pve.service(BackupRunService)
  private readonly changes = this.pve.service(BackupChangeService)
  private readonly submission = this.pve.service(BackupSubmission)

  /**
   * Chooses a storage for the safety copy if the backup is on a Proxmox Backup Server. A new snapshot there reuses the
   * chunks of the last one without reading them, so one lost chunk would break both the restore and its rollback.
   * @param config the configuration of the guest that is overwritten
   * @returns the file storage with the most free space, or undefined if none is needed or the disks fit on none
   */
  async separateStorage(
    target: Guest,
    config: Readonly<Record<string, unknown>>,
    restored: Backup,
  ): Promise<string | undefined> {
    if (!isOnBackupServer(restored)) return undefined
    const neededBytes = Math.max(savedDiskBytes(target, config), restored.sizeBytes ?? 0)
    const states = await this.pve.repository(NodeStorageRepository).list(target.node).unwrapOr([])
    const suitable = states
      .filter(({active, content, enabled, type}) => enabled && active && content.includes('backup') && type !== 'pbs')
      .filter(({freeBytes = 0}) => freeBytes > neededBytes)
      // The safety copy is not encrypted, so it stays on the node if the backups are.
      .filter(({shared}) => !shared || restored.encrypted !== true)
      .toSorted((a, b) => (b.freeBytes ?? 0) - (a.freeBytes ?? 0))
    for (const {storage} of suitable) {
      const path = `/storage/${storage}`
      const granted = await this.pve.repository(AccessRepository).permissions(path)
      if (granted.isOk() && Object.hasOwn(granted.value[path] ?? {}, 'Datastore.AllocateSpace')) return storage
    }

    return undefined
  }

  /** Makes a safety copy. It is protected, so retention policies neither count nor delete it. */
  async make(
    target: Guest,
    restored: Backup,
    waitOptions: WaitOptions,
    storage = restored.storage,
  ): Promise<Result<BackupMade | undefined, Failure>> {
    const notes = safetyCopyNotes(nameOf(target), restored.volume)
    const request = {mode: 'stop', compress: 'zstd', storage, protected: true, remove: false} as const
    const made = await this.runs.run(target, {...request, 'notes-template': notes}, waitOptions)
    if (made.isErr())
      return err(withoutCopy(target, restored, await this.cancelRunningBackup(target, made.error, waitOptions)))
    if (!('volume' in made.value)) return ok(undefined)
    // A regular backup was already running and serves as the safety copy; leave it unmarked.
    if (made.value.adopted === true) return ok(made.value)
    const copy: Backup = {...made.value, protected: true, shared: restored.shared}
    const marked = await this.changes.setNotes(copy, notes)
    if (marked.isOk()) return ok(made.value)
    const removed = await this.changes
      .protect(copy, false)
      .andThen((unprotected) => this.changes.delete(unprotected, waitOptions))
    const left = removed.isOk() ? '' : `. Delete this backup, or GUEST@latest will refer to it: ${copy.volume}`
    return err(
      withoutCopy(target, restored, {
        ...marked.error,
        message: `storage ${copy.storage} does not keep notes, which mark safety copies (${marked.error.message})${left}`,
      }),
    )
  }

  /** Cancels the backup task if the command stopped waiting for it, because the task would keep the guest locked. */
  private async cancelRunningBackup(target: Guest, failed: Failure, waitOptions: WaitOptions): Promise<Failure> {
    const {hint: _hint, upid, ...rest} = failed
    if (upid === undefined || !isTaskStillRunning(failed) || failed.details?.['adopted'] === true) return failed
    waitOptions.onStep?.({text: `stop the safety copy of ${guestLabel(target)}`})
    await this.submission.cancel(upid, target, uninterruptible(waitOptions, this.clock))
    return rest
  }
}

/** Returns a warning for the plan if the safety copy would go to the same Proxmox Backup Server as the backup. */
export function sharedDataWarnings({backup, request, safetyStorage, target}: PreparedRestore): string[] {
  if (target === undefined || !request.safetyCopy || safetyStorage !== undefined || !isOnBackupServer(backup)) return []
  return [
    `no other storage can take the safety copy, and on ${backup.storage} it shares data with the backup. If that data is damaged, ${guestLabel(target)} is lost. Test the backup first: homelab proxmox backup test ${shellWord(backup.volume)}`,
  ]
}

function isOnBackupServer({volume}: Backup): boolean {
  return parseBackupVolume(volume)?.server === true
}

/** The full size of the disks that a backup includes. An archive is usually much smaller. */
function savedDiskBytes({type}: Guest, config: Readonly<Record<string, unknown>>): number {
  const excluded = new Set(excludedDisks(type, config).map(({key}) => key))
  return Object.entries(config)
    .filter(([key]) => isDiskKey(type, key) && !excluded.has(key))
    .reduce((sum, [key, value]) => sum + (readDisk(type, key, String(value)).sizeBytes ?? 0), 0)
}

function withoutCopy(target: Guest, {volume}: Backup, failed: Failure): Failure {
  if (failed.kind === 'interrupted') return {...failed, message: 'interrupted; nothing was restored'}
  // The autopilot has no --no-safety-copy, so the hint gives the whole command.
  const command = `homelab proxmox backup restore ${shellWord(volume)} --in-place --stop --no-safety-copy`
  return {
    ...failed,
    message: `nothing was restored: the safety copy of ${guestLabel(target)} failed: ${failed.message}`,
    hint: [failed.hint, `To restore without a safety copy, which cannot be undone: ${command}`]
      .filter(Boolean)
      .join('. '),
  }
}
