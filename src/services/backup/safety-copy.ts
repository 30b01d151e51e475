import {err, ok, type Result} from 'neverthrow'
import {parseBackupVolume, type Backup} from '../../domain/backup/backup.js'
import {excludedDisks} from '../../domain/backup/coverage.js'
import {restoredVolume, safetyCopyNotes} from '../../domain/backup/safety-copy.js'
import {readDisk, type DiskLine} from '../../domain/device/disks.js'
import {fail, isOutcomeUnknown, type Failure} from '../../domain/failure.js'
import {isDiskKey} from '../../domain/guest-config/keys.js'
import {guestNameOrId, guestLabel, type Guest, type GuestType} from '../../domain/guest.js'
import {hasRecentFullTest} from '../../domain/restore-test/recorded.js'
import {homelab, prose, sentences, type Prose} from '../../domain/text/advice.js'
import {formatSize} from '../../domain/text/size.js'
import {NodeStorageRepository, type Volume} from '../../repositories/storage/node-storages.js'
import {isTaskStillRunning, uninterruptible, type WaitOptions} from '../operation/wait-options.js'
import {Service} from '../service.js'
import {BackupChangeService} from './change.js'
import {BackupStorages} from './choose-storage.js'
import {BackupInventoryService} from './find.js'
import type {PreparedRestore} from './restore-request.js'
import {BackupRunService} from './run.js'
import {BackupSubmission} from './send.js'
import type {BackupMade} from './verify.js'

/** The part of a storage that a safety copy leaves free. */
const RESERVED_SHARE = 0.1
/** A guest that is regularly reset to one backup has many safety copies. */
const MAX_NAMED_COPIES = 3

/** Backs up guests before they are overwritten. */
export class SafetyCopies extends Service {
  private readonly runs = this.pve.service(BackupRunService)
  private readonly changes = this.pve.service(BackupChangeService)
  private readonly submission = this.pve.service(BackupSubmission)

  /**
   * Chooses the storage of the safety copy. On a Proxmox Backup Server, a new snapshot reuses the chunks of the last one
   * without reading them, so one lost chunk would break both the restore and its rollback. Fails with `refused` if the
   * copy can only go there, unless a recent test has read the whole backup.
   * @param config the configuration of the guest that is overwritten
   */
  async place(
    target: Guest,
    config: Readonly<Record<string, unknown>>,
    {backup, request}: Pick<PreparedRestore, 'backup' | 'request'>,
  ): Promise<Result<{storage: string; warnings: string[]}, Failure>> {
    const writable = await this.pve.service(BackupStorages).writable(target.node)
    if (writable.isErr()) return err(writable.error)

    const neededBytes = await this.estimateBytes(target, config, backup)
    const suitable = writable.value
      .filter(({type}) => type !== 'pbs')
      .filter(({freeBytes = 0, totalBytes = 0}) => freeBytes - neededBytes >= totalBytes * RESERVED_SHARE)
      // The safety copy is not encrypted, so it stays on the node if the backups are.
      .filter(({shared}) => !shared || backup.encrypted !== true)
    const chosen = suitable.find(({storage}) => storage === backup.storage) ?? suitable[0]
    if (chosen !== undefined) return ok({storage: chosen.storage, warnings: []})

    const {storage, volume} = backup
    const shortage = `no other storage can take the safety copy (about ${formatSize(neededBytes)})`
    if (!isOnBackupServer(backup)) return ok({storage, warnings: [`${shortage}, and it may fill ${storage}`]})

    const risk = `${shortage}, and on ${storage} it shares data with the backup`
    const isTested =
      backup.verified !== false && hasRecentFullTest(request.testRecord?.list() ?? [], volume, this.clock.now())
    if (isTested || request.isCheckedLater === true) return ok({storage, warnings: [risk]})
    return fail(
      'refused',
      `cannot overwrite ${guestLabel(target)}: ${risk}. If that data is damaged, the guest is lost`,
      {
        hint: prose`Test the backup first: ${homelab`proxmox backup test ${volume} --full`}. Or restore a copy with --as NAME. To accept the risk, add --no-safety-copy`,
        details: {reason: 'no-independent-safety-copy', vmid: target.vmid, node: target.node, volume},
      },
    )
  }

  /**
   * The volumes of the safety copies from earlier restores of this backup, newest first. After an interrupted restore, a new copy
   * only holds the overwritten guest. Skips storages that cannot be listed.
   */
  async earlierCopies(target: Guest, restored: Backup): Promise<string[]> {
    const {backups} = await this.pve
      .service(BackupInventoryService)
      .list({node: target.node}, [target])
      .unwrapOr({backups: []})
    return backups.filter(({notes}) => restoredVolume(notes) === restored.volume).map(({volume}) => volume)
  }

  /** Estimates the size of a safety copy by the guest's data where that is known, and otherwise by its disks. */
  private async estimateBytes(
    {node, type, vmid}: Guest,
    config: Readonly<Record<string, unknown>>,
    backup: Backup,
  ): Promise<number> {
    // For a VM, a backup server reports the size of the disks instead of the data.
    const savedBytes = type === 'qemu' && isOnBackupServer(backup) ? undefined : backup.sizeBytes
    const storages = this.pve.repository(NodeStorageRepository)
    const states = await storages.list(node, [type === 'qemu' ? 'images' : 'rootdir']).unwrapOr([])
    let totalBytes = 0
    for (const [storage, disks] of Map.groupBy(savedDisks(type, config), (disk) => disk.storage)) {
      const volumes = storage === undefined ? [] : await storages.volumes(node, storage, {vmid}).unwrapOr([])
      const diskBytes = disks.reduce((sum, disk) => sum + dataBytes(disk, volumes), 0)
      // Disks cannot hold more data than their whole storage. One that reports 0, as iSCSI does, does not know.
      const storageBytes = states.find((state) => state.storage === storage)?.usedBytes || Infinity
      totalBytes += Math.min(diskBytes, storageBytes)
    }

    return Math.max(totalBytes, savedBytes ?? 0)
  }

  /** Makes a safety copy. It is protected, so retention policies neither count nor delete it. */
  async make(
    target: Guest,
    restored: Backup,
    waitOptions: WaitOptions,
    storage = restored.storage,
  ): Promise<Result<BackupMade | undefined, Failure>> {
    const notes = safetyCopyNotes(guestNameOrId(target), restored.volume)
    const request = {mode: 'stop', compress: 'zstd', storage, protected: true, remove: false} as const
    const made = await this.runs.run(target, {...request, 'notes-template': notes}, waitOptions)
    if (made.isErr()) {
      return err(withoutCopy(target, restored, await this.cancelRunningBackup(target, made.error, waitOptions)))
    }

    if (!('volume' in made.value)) return ok(undefined)
    // A regular backup was already running and serves as the safety copy; leave it unmarked.
    if (made.value.adopted === true) return ok(made.value)

    const copy: Backup = {...made.value, protected: true, shared: restored.shared}
    const marked = await this.changes.setNotes(copy, notes)
    if (marked.isOk()) return ok(made.value)

    const removed = await this.changes
      .protect(copy, false)
      .andThen((unprotected) => this.changes.delete(unprotected, waitOptions))
    const left = removed.isOk() ? '' : `. Delete this backup, or GUEST@latest may refer to it: ${copy.volume}`
    return err(
      withoutCopy(target, restored, {
        ...marked.error,
        message: `its notes on ${copy.storage}, which mark it as a safety copy, could not be confirmed (${marked.error.message})${left}`,
      }),
    )
  }

  /** Cancels the backup task if the command stopped waiting for it, because the task would keep the guest locked. */
  private async cancelRunningBackup(target: Guest, failed: Failure, waitOptions: WaitOptions): Promise<Failure> {
    const {hint: _hint, upid, ...rest} = failed
    if (upid === undefined || !isTaskStillRunning(failed) || failed.details?.adopted === true) return failed

    waitOptions.onStep?.({text: `stop the safety copy of ${guestLabel(target)}`})
    await this.submission.cancel(upid, target, uninterruptible(waitOptions, this.clock))
    return rest
  }
}

function isOnBackupServer({volume}: Backup): boolean {
  return parseBackupVolume(volume)?.server === true
}

function savedDisks(type: GuestType, config: Readonly<Record<string, unknown>>): DiskLine[] {
  const excluded = new Set(excludedDisks(type, config).map(({key}) => key))
  return Object.entries(config)
    .filter(([key]) => isDiskKey(type, key) && !excluded.has(key))
    .map(([key, value]) => readDisk(type, key, String(value)))
    .filter(({kind}) => kind !== 'unused' && kind !== 'cdrom')
}

function dataBytes(disk: DiskLine, volumes: readonly Volume[]): number {
  const listed = volumes.find(({volume}) => volume === disk.volume)
  // The usage of a linked clone leaves out the data of its base.
  const usedBytes = listed?.parent === undefined ? listed?.usedBytes : undefined
  return usedBytes || (disk.sizeBytes ?? listed?.sizeBytes ?? 0)
}

function withoutCopy(target: Guest, {volume}: Backup, failed: Failure): Failure {
  if (failed.kind === 'interrupted') return {...failed, message: 'interrupted; nothing was restored'}

  const message = `nothing was restored: the safety copy of ${guestLabel(target)} failed: ${failed.message}`
  // A missing response says nothing about the storage, so it is no reason to give up the safety copy.
  if (isOutcomeUnknown(failed) && failed.kind !== 'timeout') return {...failed, message}

  const command = homelab`proxmox backup restore ${volume} --in-place --stop --no-safety-copy`
  return {
    ...failed,
    message,
    hint: sentences(failed.hint, prose`To restore without a safety copy, which cannot be undone: ${command}`),
  }
}

/** The warning in the plan of a repeated restore. */
export function earlierCopiesWarning(target: Guest, copies: readonly string[]): Prose {
  return sentences(
    `this restore was started before, so the new safety copy may not hold the original state of ${guestLabel(target)}`,
    `Earlier safety ${copies.length === 1 ? 'copy' : 'copies'}: ${copies.slice(0, MAX_NAMED_COPIES).join(', ')}`,
    copies.length > MAX_NAMED_COPIES && prose`To list the older ones: ${homelab`proxmox backup list ${target.vmid}`}`,
  )
}
