import {err, ok, type Result} from 'neverthrow'
import {safetyCopyNotes} from '../../domain/backup/safety-copy.js'
import {nameOf, guestLabel, type Guest} from '../../domain/guest.js'

import type {Backup} from '../../domain/backup/backup.js'
import type {Failure} from '../../domain/failure.js'
import {isTaskStillRunning, uninterruptible, type WaitOptions} from '../operation/wait-options.js'
import {BackupChangeService} from './change.js'
import {BackupRunService} from './run.js'
import {BackupSubmission} from './send.js'
import {Service} from '../service.js'
import type {BackupMade} from './verify.js'

/** Backs up guests before they are overwritten. */
export class SafetyCopies extends Service {
  private readonly runs = this.pve.service(BackupRunService)
  private readonly changes = this.pve.service(BackupChangeService)
  private readonly submission = this.pve.service(BackupSubmission)

  /** Makes a safety copy. It is protected, so retention policies neither count nor delete it. */
  async make(
    target: Guest,
    restored: Backup,
    waitOptions: WaitOptions,
  ): Promise<Result<BackupMade | undefined, Failure>> {
    const notes = safetyCopyNotes(nameOf(target), restored.volume)
    const request = {mode: 'stop', compress: 'zstd', storage: restored.storage, protected: true, remove: false} as const
    const made = await this.runs.run(target, {...request, 'notes-template': notes}, waitOptions)
    if (made.isErr()) return err(withoutCopy(target, await this.cancelRunningBackup(target, made.error, waitOptions)))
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
      withoutCopy(target, {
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

function withoutCopy(target: Guest, failed: Failure): Failure {
  if (failed.kind === 'interrupted') return {...failed, message: 'interrupted; nothing was restored'}
  return {
    ...failed,
    message: `nothing was restored: the safety copy of ${guestLabel(target)} failed: ${failed.message}`,
    hint: [failed.hint, 'To restore without a safety copy: --no-safety-copy'].filter(Boolean).join('. '),
  }
}
