import {err, ok, type Result} from 'neverthrow'
import {volumeOfArchive, type Backup} from '../../domain/backup/backup.js'
import type {ExcludedDisk} from '../../domain/backup/coverage.js'
import {readBackupLog} from '../../domain/backup/log.js'
import {NAMED} from '../../domain/cluster/stalled.js'
import {fail, failure, type Failure} from '../../domain/failure.js'
import {guestOnNode, guestLabel, type Guest, type GuestOnNode} from '../../domain/guest.js'
import type {TaskReport} from '../../domain/task/task.js'
import {homelab, prose, type Prose} from '../../domain/text/advice.js'
import {endsWithExitCode, wasTaskStopped} from '../../repositories/failure.js'
import {BackupRepository} from '../../repositories/storage/backups.js'
import type {StorageState} from '../../repositories/storage/node-storages.js'
import {locateGuest} from '../lookup/follow-guest.js'
import type {WaitOptions} from '../operation/wait-options.js'
import {Service} from '../service.js'
import {taskFailure} from '../task/causes.js'
import {backupFrom} from './find.js'
import {BackupWatch, type EndedBackup} from './watch.js'

/** How many times to list the storage, because a new volume can appear after its task has ended. */
const VOLUME_POLLS = 3
const LOG_LINES_ON_FAILURE = 10

/** A backup that exists on its storage. */
export interface BackupMade extends GuestOnNode {
  readonly storage: string
  readonly volume: string
  readonly sizeBytes?: number
  readonly time: string
  readonly task: TaskReport
  /** Disks that the backup does not include; absent if it includes all. */
  readonly excludedDisks?: readonly ExcludedDisk[]
  /** True if the backup was already running, so that no second one was made. */
  readonly adopted?: true
  readonly warnings?: readonly Prose[]
}

/** The result of one backup attempt. `moved` means that the guest is on another node, and nothing was done. */
export type VzdumpAttempt<T> = Result<T | 'moved', Failure>

/** Checks whether a backup exists on its storage, whatever the result of its task. */
export class BackupVerification extends Service {
  private readonly backups = this.pve.repository(BackupRepository)
  private readonly watch = this.pve.service(BackupWatch)

  /** Waits for a running backup. Undefined if it failed, or went to another storage. */
  async adopt(
    guest: Guest,
    state: StorageState,
    upid: string,
    waitOptions: WaitOptions,
  ): Promise<Result<BackupMade | undefined, Failure>> {
    const what = `running backup of ${guestLabel(guest)}`
    waitOptions.onStep?.({text: what})
    const ended = await this.watch.wait(upid, guest.vmid, what, waitOptions)
    if (ended.isErr()) return err(ended.error)

    const {log, report} = ended.value
    const archive = log === undefined ? undefined : readBackupLog(log).guests.get(guest.vmid)?.archive
    if (report.outcome === 'failed' || archive === undefined) return ok(undefined)

    const volume = volumeOfArchive(state.storage, archive)
    const listed = await this.volumes(guest, state)
    const found = listed.unwrapOr([]).find((backup) => backup.volume === volume)
    return ok(found === undefined ? undefined : {...made(guest, state, found, report), adopted: true})
  }

  async verifyResult(
    guest: Guest,
    state: StorageState,
    before: ReadonlySet<string>,
    ended: EndedBackup,
  ): Promise<VzdumpAttempt<BackupMade>> {
    const {log, report} = ended
    const entry = log && readBackupLog(log).guests.get(guest.vmid)
    const archive = entry?.archive
    const failed = report.outcome === 'failed'

    // A log without an archive means that there is no backup.
    const mayExist = log === undefined || (archive !== undefined && (!failed || entry?.complete === true))
    const found = mayExist ? await this.newVolume(guest, state, before, archive, !failed) : ok(undefined)
    if (found.isErr()) return err(unseen(guest, state, report, found.error))
    if (found.value !== undefined) {
      const warning = `the backup is complete, but its task failed afterwards: ${entry?.error ?? report.exitStatus}`
      return ok({...made(guest, state, found.value, report), ...(failed && {warnings: [warning]})})
    }

    return this.explainMissingBackup(guest, state, ended)
  }

  /** A task can end without a backup because the guest has just migrated. Any other cause is a failure. */
  private async explainMissingBackup(
    guest: Guest,
    state: StorageState,
    {log, report}: EndedBackup,
  ): Promise<VzdumpAttempt<BackupMade>> {
    const reported = log && readBackupLog(log)
    const entry = reported?.guests.get(guest.vmid)
    if (entry === undefined || /unable to find VM/.test(entry.error ?? '')) {
      const now = await locateGuest(this.cluster, guest)
      if (now.isOk() && now.value.node !== guest.node) return ok('moved')
    }

    if (report.outcome !== 'failed') return err(noBackup(guest, state, report, log))

    return err(taskFailed(guest, report, entry?.error ?? reported?.error, log, entry?.cause))
  }

  /** Checks the shared storage for a complete backup after the task's node went offline. */
  async verifyAfterNodeLoss(
    guest: Guest,
    state: StorageState,
    before: ReadonlySet<string>,
    upid: string,
    failed: Failure,
  ): Promise<VzdumpAttempt<BackupMade>> {
    if (failed.kind !== 'node-offline') return err(failed)

    const found = await this.newVolume(guest, state, before, undefined, false)
    if (found.isOk() && found.value !== undefined) {
      const report: TaskReport = {upid, outcome: 'failed', exitStatus: 'unknown', durationSeconds: 0}
      const warning = `node ${guest.node} went offline after the backup was complete`
      return ok({...made(guest, state, found.value, report), warnings: [warning]})
    }

    const finding = found.isOk()
      ? `storage ${state.storage} has no new backup of the guest`
      : 'the storage cannot be listed'
    return fail('outcome-unknown', `${failed.message}; ${finding}`, {
      ...(failed.hint !== undefined && {hint: failed.hint}),
      upid,
      details: {...failed.details, vmid: guest.vmid, storage: state.storage},
    })
  }

  /** Finds the new backup volume. `archive` is its name in the task log. */
  private async newVolume(
    guest: Guest,
    state: StorageState,
    before: ReadonlySet<string>,
    archive: string | undefined,
    expected: boolean,
  ): Promise<Result<Backup | undefined, Failure>> {
    const desired = archive === undefined ? undefined : volumeOfArchive(state.storage, archive)
    for (let attempt = 1; ; attempt++) {
      const listed = await this.volumes(guest, state)
      const last = attempt >= (expected || listed.isErr() ? VOLUME_POLLS : 1)
      if (listed.isErr() && last) return err(listed.error)

      const [found] = listed
        .unwrapOr([])
        // A backup server lists incomplete backups with a size of 1.
        .filter(
          ({sizeBytes, volume}) =>
            (desired === undefined ? !before.has(volume) : volume === desired) && sizeBytes !== 1,
        )
      if (found !== undefined || last) return ok(found)

      await this.clock.sleep(500 * attempt)
    }
  }

  /**
   * Lists the guest's backups on a storage, through another node if the storage is shared and the guest's node fails.
   */
  private async volumes(guest: Guest, {shared, storage}: StorageState): Promise<Result<Backup[], Failure>> {
    const {backups, cluster} = this
    const at = (node: string) =>
      backups
        .list(node, storage, guest.vmid, NAMED)
        .map((rows) => rows.filter(({uploaded}) => !uploaded).map((row) => backupFrom(row, {node, shared, storage})))
    const listed = await at(guest.node)
    if (listed.isOk() || !shared) return listed

    const resources = await cluster.resources('storage')
    const others = resources.isErr()
      ? []
      : resources.value.storages.filter(
          (nodeStorage) => nodeStorage.storage === storage && nodeStorage.node !== guest.node && nodeStorage.available,
        )
    for (const {node} of others) {
      const elsewhere = await at(node)
      if (elsewhere.isOk()) return elsewhere
    }

    return listed
  }
}

export function backupFacts(guest: Guest, {storage}: StorageState): GuestOnNode & Pick<BackupMade, 'storage'> {
  return {...guestOnNode(guest), storage}
}

function made(guest: Guest, state: StorageState, backup: Backup, task: TaskReport): BackupMade {
  const {sizeBytes, time, volume} = backup
  return {...backupFacts(guest, state), volume, ...(sizeBytes !== undefined && {sizeBytes}), time, task}
}

function taskFailed(
  guest: Guest,
  report: TaskReport,
  reason: string | undefined,
  log: readonly string[] | undefined,
  complaint: string | undefined,
): Failure {
  // The exit status of a failed backup is only `job errors`, so also check the reason from the log.
  const isStopped = wasTaskStopped(report.exitStatus) || reason === undefined || reason === ''
  const errorText = isStopped ? report.exitStatus : reason
  const failed = taskFailure(`backup of ${guestLabel(guest)}`, report, log ?? [], errorText)
  // An exit code says nothing without the program's own message.
  const message =
    complaint !== undefined && endsWithExitCode(errorText) ? `${failed.message}; ${complaint}` : failed.message
  return {...failed, message, details: {...failed.details, vmid: guest.vmid, node: guest.node}}
}

function noBackup(
  guest: Guest,
  {storage}: StorageState,
  report: TaskReport,
  log: readonly string[] | undefined,
): Failure {
  return failure(
    'task-failed',
    `backup of ${guestLabel(guest)} failed: its task ended with ${report.exitStatus}, but storage ${storage} has no new backup`,
    {
      hint: prose`For the full log: ${homelab`proxmox task log ${report.upid}`}`,
      upid: report.upid,
      taskLog: (log ?? []).slice(-LOG_LINES_ON_FAILURE),
      details: {reason: 'no-backup', vmid: guest.vmid, node: guest.node, storage, exitStatus: report.exitStatus},
    },
  )
}

function unseen(guest: Guest, {storage}: StorageState, report: TaskReport, why: Failure): Failure {
  return failure(
    'outcome-unknown',
    `cannot check the backup of ${guestLabel(guest)}, whose task ended with ${report.exitStatus}: ${why.message}`,
    {
      hint: prose`To check for the backup: ${homelab`proxmox backup list ${guest.vmid} --storage ${storage}`}`,
      upid: report.upid,
      details: {reason: 'not-looked', vmid: guest.vmid, node: guest.node, storage, exitStatus: report.exitStatus},
    },
  )
}
