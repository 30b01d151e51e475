import {err, ok, okAsync, ResultAsync, type Result} from 'neverthrow'
import {parseBackupVolume, type Backup} from '../../domain/backup/backup.js'
import {withUploadMark} from '../../domain/backup/upload-mark.js'
import {NAMED} from '../../domain/cluster/stalled.js'
import {defined} from '../../domain/defined.js'
import {fail, failAsync, failure, type Failure} from '../../domain/failure.js'
import {homelab, prose} from '../../domain/text/advice.js'
import {withCreatedAt, type WithCreatedAt} from '../../domain/time/output.js'
import {BackupRepository, type BackupFile} from '../../repositories/storage/backups.js'
import {makePlan, type Plan, type TaskResult} from '../operation/plan.js'
import type {WaitOptions} from '../operation/wait-options.js'
import {Service} from '../service.js'
import {TaskService} from '../task/tasks.js'

export interface BackupDetails extends Backup {
  /** Path on the node. */
  readonly path?: string
}

/** A deletion as `--dry-run` prints it. */
type DeletionPreview = WithCreatedAt<Backup> & {readonly action: 'delete'}

interface DeletedBackup extends TaskResult {
  readonly volume: string
  readonly storage: string
  readonly node: string
  readonly deleted: true
}

export interface ChangedBackup extends BackupDetails {
  readonly changed: boolean
}

/** Shows, changes and deletes backups. */
export class BackupChangeService extends Service {
  private readonly backups = this.pve.repository(BackupRepository)
  private readonly tasks = this.pve.service(TaskService)

  /** Reads the details of a backup, including its full notes. Lists only contain the first line of the notes. */
  show(backup: Backup): ResultAsync<BackupDetails, Failure> {
    return this.backups
      .facts(backup.node, backup.storage, backup.volume)
      .map(({notes, path, protected: isProtected}) => {
        const {notes: _firstLine, ...rest} = backup
        return {...rest, protected: isProtected, ...defined({notes, path})}
      })
  }

  config({node, volume}: Backup): ResultAsync<string, Failure> {
    return this.backups.config(node, volume)
  }

  /**
   * Lists files in a backup on a backup server.
   * @param path `/`, or names joined by `/`, the first of them a disk or archive
   */
  files(backup: Backup, path: string): ResultAsync<BackupFile[], Failure> {
    if (parseBackupVolume(backup.volume)?.server !== true) {
      return failAsync('not-supported', `cannot list files in ${backup.volume}: it is not on a Proxmox Backup Server`, {
        hint: prose`Restore a copy instead: ${homelab`proxmox backup restore ${backup.volume} --as restored`}`,
        details: {volume: backup.volume, storage: backup.storage},
      })
    }

    const trimmed = path.replaceAll(/\/+/g, '/').replace(/(.)\/$/, '$1')
    const absolute = trimmed.startsWith('/') ? trimmed : `/${trimmed}`
    const filepath = absolute === '/' ? '/' : Buffer.from(absolute).toString('base64')
    return this.backups.files(backup.node, backup.storage, backup.volume, filepath)
  }

  planDeletion(backup: Backup): Result<Plan<DeletionPreview, DeletedBackup>, Failure> {
    if (isGuarded(backup)) return err(protectedBackup(backup.volume))
    return ok(
      makePlan<DeletionPreview, DeletedBackup>({
        preview: {action: 'delete', ...withCreatedAt(backup)},
        destructive: true,
        apply: (options) => this.delete(backup, options),
      }),
    )
  }

  /** Deletes a backup, and checks that it is gone; refuses a protected one. */
  delete(backup: Backup, waitOptions: WaitOptions): ResultAsync<DeletedBackup, Failure> {
    return new ResultAsync(this.deleteOne(backup, waitOptions))
  }

  protect(backup: Backup, desired: boolean): ResultAsync<ChangedBackup, Failure> {
    return this.show(backup).andThen((now) => {
      if (now.protected === desired) return okAsync({...now, changed: false})
      return this.settled(
        this.backups.change(backup.node, backup.storage, backup.volume, {protected: desired}),
        backup,
        (after) => after.protected === desired,
      )
    })
  }

  /** @param text empty: remove the notes. An upload keeps its mark */
  setNotes(backup: Backup, text: string): ResultAsync<ChangedBackup, Failure> {
    const desired = (backup.uploaded ? withUploadMark(text) : text).trimEnd()
    const isApplied = (details: BackupDetails): boolean => (details.notes ?? '').trimEnd() === desired
    return this.show(backup).andThen((now) => {
      if (isApplied(now)) return okAsync({...now, changed: false})
      return this.settled(
        this.backups.change(backup.node, backup.storage, backup.volume, {notes: desired}),
        backup,
        isApplied,
      )
    })
  }

  /** Checks that a change took effect by reading the backup again, even if the response was lost. */
  private settled(
    change: ResultAsync<void, Failure>,
    backup: Backup,
    isApplied: (details: BackupDetails) => boolean,
  ): ResultAsync<ChangedBackup, Failure> {
    return this.steps<ChangedBackup>(async function* () {
      const sent = await change
      if (sent.isErr() && sent.error.kind !== 'outcome-unknown') return err(sent.error)

      const after = yield* this.show(backup)
      if (isApplied(after)) return ok({...after, changed: true})
      if (sent.isErr()) return err(sent.error)
      return err(failure('unexpected', `${backup.volume} did not change, although the server accepted the change`))
    })
  }

  private async deleteOne(backup: Backup, waitOptions: WaitOptions): Promise<Result<DeletedBackup, Failure>> {
    const {node, storage, volume} = backup
    const now = await this.listed(backup)
    if (now.isErr()) return err(now.error)

    const {protected: isProtected} = now.value ?? backup
    if (isGuarded({...backup, protected: isProtected})) return err(protectedBackup(volume))

    const freed = isProtected ? await this.protect(backup, false) : ok(undefined)
    if (freed.isErr()) return err(freed.error)

    const sent = await this.backups.delete(node, storage, volume)
    if (sent.isErr() && sent.error.kind !== 'outcome-unknown') return err(sent.error)

    const upid = sent.unwrapOr(undefined)
    const task =
      upid === undefined ? ok(undefined) : await this.tasks.waitOk(upid, `deletion of ${volume}`, waitOptions)
    if (task.isErr()) return err(task.error)

    const after = await this.listed(backup)
    if (sent.isErr() && after.unwrapOr(backup) !== undefined) return err(sent.error)
    return after.andThen((left) =>
      left === undefined
        ? ok({volume, storage, node, deleted: true as const, ...defined({task: task.value})})
        : fail('task-failed', `${volume} still exists after its deletion`, {
            ...defined({upid}),
            details: {reason: 'still-there', volume, node},
          }),
    )
  }

  private listed({node, storage, vmid, volume}: Backup) {
    return this.backups.list(node, storage, vmid, NAMED).map((rows) => rows.find((row) => row.volume === volume))
  }
}

/** True for backups that the user has protected from deletion. Safety copies and uploads are only protected from pruning. */
function isGuarded(backup: Pick<Backup, 'protected' | 'safetyCopy' | 'uploaded'>): boolean {
  return backup.protected && backup.safetyCopy !== true && backup.uploaded !== true
}

function protectedBackup(volume: string): Failure {
  return failure('protected', `backup ${volume} is protected`, {
    hint: prose`Remove the protection first: ${homelab`proxmox backup protect ${volume} --off`}`,
    details: {reason: 'volume-protected', volume},
  })
}
