import {ok, ResultAsync, safeTry} from 'neverthrow'
import {markOf} from '../../../domain/backup/autopilot-mark.js'
import {parseBackupVolume} from '../../../domain/backup/backup.js'
import {defined} from '../../../domain/defined.js'
import {fail, failAsync, type Failure} from '../../../domain/failure.js'
import {guestLabel, type Guest} from '../../../domain/guest.js'
import {homelab, prose} from '../../../domain/text/advice.js'
import {TaskRepository} from '../../../repositories/node/tasks.js'
import {BackupChangeService} from '../../../services/backup/change.js'
import {BackupInventoryService} from '../../../services/backup/find.js'
import {BackupRunService} from '../../../services/backup/run.js'
import type {BackupRequest} from '../../../services/backup/send.js'
import type {WaitOptions} from '../../../services/operation/wait-options.js'
import {TaskService} from '../../../services/task/tasks.js'
import type {Upload, UploadOptions} from '../../core/drivers/destination.js'
import {copyTargets} from '../../core/settings/target.js'
import type {Label, Receipt} from '../../core/state/catalog-records.js'
import {StoredValue} from '../../core/state/stored-value.js'
import {checkNotReplaced, reachableGuest} from '../../platforms/proxmox/capture.js'
import {taskOptions} from '../../platforms/proxmox/tasks.js'
import {checksumOfVolume} from '../../platforms/proxmox/volume-files.js'
import {
  deleteVolume,
  explainRemovedStorage,
  isOnBackupServer,
  isProxmoxStorage,
  listedOf,
  guestVolumes,
  storageOf,
  type GuestVolume,
  type StorageContext,
} from './volumes.js'

/** The run whose backup `BackupRunService` may have protected temporarily, by target name. */
const PROTECTED_RUN = new StoredValue<string>('protected-run')

/**
 * Maximum number of vzdump attempts for one backup. An attempt can produce nothing if another job is backing up the
 * same guest.
 */
const MAX_ATTEMPTS = 3
const COMPRESSION = {zstd: 'zstd', gzip: 'gzip', lz4: 'lzo', none: '0'} as const

interface Dump {
  readonly guest: Guest
  readonly storage: string
  readonly run: string
  /**
   * The ID of a damaged backup that the new one replaces. It is still on the storage, so skip it when looking for
   * the new backup.
   */
  readonly ignored: string | undefined
  readonly waitOptions: WaitOptions
}

/**
 * Backs up a guest with vzdump. A copy on another Proxmox storage is made by running vzdump again, with the run ID of
 * the original backup in its notes.
 */
export function vzdumpUpload(context: StorageContext, {run}: Label, {onTask, replaces}: UploadOptions): Upload {
  let stored: {readonly volume: GuestVolume; readonly checksum: string | undefined} | undefined
  return {
    write: ({native}) =>
      safeTry(async function* () {
        if (native?.hypervisor !== 'proxmox') {
          return fail('not-supported', 'a Proxmox storage accepts only backups of the guests in its cluster')
        }

        const guest = yield* reachableGuest(context.reads, context.service)
        const storage = yield* storageOf(context, guest)
        if (native.ref !== undefined) yield* checkOriginal(context, guest, native.ref)

        const ignored = replaces?.id
        const waitOptions = taskOptions(context.autopilot, onTask)
        const {volume, warnings} = yield* dumpOnce(context, {guest, storage, run, ignored, waitOptions})
        stored = {volume, checksum: await checksumForCopies(context, volume)}
        if (replaces !== undefined) await removeReplaced(context, replaces)
        return ok({sizeBytes: volume.sizeBytes ?? 0, warnings})
      }).mapErr((failed) => explainRemovedStorage(context, failed)),

    commit(summary) {
      if (stored === undefined) return failAsync('unexpected', 'no backup was written')

      const {checksum, volume} = stored
      return ResultAsync.fromSafePromise(listedOf(context, volume)).map((listed) => ({
        ...listed,
        isAuthentic: true,
        receipt: {...listed.receipt, ...summary, ...defined({checksum})},
      }))
    },

    close: async () => {},
  }
}

/**
 * Fails if the guest has been replaced by a different one since the original backup. This matters because a "copy" to a
 * Proxmox storage is made by backing up the live guest again.
 */
function checkOriginal({pve, service}: StorageContext, guest: Guest, original: string): ResultAsync<void, Failure> {
  if (parseBackupVolume(original)?.vmid === guest.vmid) return checkNotReplaced(pve, service, guest, original)
  return failAsync('conflict', `cannot copy ${original}: it is not a backup of ${guestLabel(guest)}`, {
    hint: prose`Make a new backup first: ${homelab`autopilot backup run ${service.name}`}`,
  })
}

/**
 * Deletes a damaged backup whose replacement exists, if the autopilot made it. A refusal does not fail the new backup:
 * the damaged one may be protected, or the backup server may not allow deletion.
 */
async function removeReplaced(context: StorageContext, damaged: Receipt): Promise<void> {
  if (context.destination.isImmutable) return

  await deleteVolume(context, damaged).unwrapOr(undefined)
}

/** Runs vzdump unless the storage already has the backup of this run, as it may after an interruption. */
function dumpOnce(
  context: StorageContext,
  dump: Dump,
): ResultAsync<{volume: GuestVolume; warnings: readonly string[]}, Failure> {
  const {guest, ignored, run, storage, waitOptions} = dump
  const {autopilot, pve, reads} = context
  return safeTry(async function* () {
    const request = requestOf(context, dump)
    let warnings: readonly string[] = []
    for (let attempts = 0; ; attempts++) {
      const laterWarnings = yield* waitForRunningBackups(context, dump)
      const {backups} = yield* pve.service(BackupInventoryService).list({storages: [storage], isNamed: true}, [guest])
      const volumes = guestVolumes(context, backups).filter((marked) => marked.volume !== ignored)
      await endTemporaryProtection(context, volumes)
      const volume = volumes.find((marked) => marked.run === run)
      if (volume !== undefined) return ok({volume, warnings: attempts === 0 ? laterWarnings : warnings})
      if (attempts === MAX_ATTEMPTS) {
        return fail('task-failed', `storage ${storage} has no new backup of ${guestLabel(guest)}`, {
          hint: prose`To list the tasks of the guest: ${homelab`proxmox task list --guest ${guest.vmid}`}`,
          details: {vmid: guest.vmid, storage},
        })
      }

      if (!(await reads.mayKeepAll(storage))) PROTECTED_RUN.set(autopilot.state, context.name, run)

      const made = yield* await pve.service(BackupRunService).run(guest, request, waitOptions)
      warnings = 'task' in made ? [...(made.task.warnings ?? []), ...(made.warnings ?? []).map(String)] : []
    }
  })
}

/**
 * Unprotects the backup of a run that was interrupted before it could do so. Such backups would never expire, and would
 * use up the storage's `max-protected-backups`.
 */
async function endTemporaryProtection(context: StorageContext, volumes: readonly GuestVolume[]): Promise<void> {
  const {autopilot, pve} = context
  const run = PROTECTED_RUN.get(autopilot.state, context.name)
  if (run === undefined) return

  const volume = volumes.find((marked) => marked.run === run && marked.protected)
  const ended = volume === undefined ? ok() : await pve.service(BackupChangeService).protect(volume, false)
  if (ended.isOk()) PROTECTED_RUN.delete(autopilot.state, context.name)
}

function requestOf({destination, service}: StorageContext, {run, storage}: Dump): BackupRequest {
  const notes = `{{guestname}} ${markOf(run, service.name)}`
  return {
    storage,
    mode: 'snapshot',
    compress: COMPRESSION[destination.backup.compression],
    'notes-template': destination.isPrimary ? notes : `${notes} copy on ${storage}`,
    // Turn off Proxmox VE's own pruning of old backups. The autopilot prunes them only after it has checked the new
    // backup.
    remove: false,
  }
}

/**
 * Waits for the guest's running vzdump tasks, and returns their warnings. After an interruption, the task from our
 * previous attempt may still be running.
 */
function waitForRunningBackups({pve}: StorageContext, {guest, waitOptions}: Dump): ResultAsync<string[], Failure> {
  return safeTry(async function* () {
    const tasks = yield* pve.repository(TaskRepository).list(guest.node, {type: 'vzdump', vmid: guest.vmid})
    const warnings: string[] = []
    for (const {upid} of tasks.filter(({state}) => state === 'running')) {
      const report = yield* pve.service(TaskService).wait(upid, `running backup of ${guestLabel(guest)}`, waitOptions)
      warnings.push(...(report.warnings ?? []))
    }

    return ok(warnings)
  })
}

/**
 * Computes the checksum of a new vzdump archive that will be copied to another destination. The checksum reveals any
 * tampering between the backup and the copy. Returns undefined if there is no SSH access to the node.
 */
async function checksumForCopies(context: StorageContext, volume: GuestVolume): Promise<string | undefined> {
  const {autopilot, destination, service} = context
  const isCopiedAsFile = copyTargets(autopilot.settings, [service]).some((copy) => !isProxmoxStorage(copy))
  if (!destination.isPrimary || !isCopiedAsFile || isOnBackupServer(volume.volume)) return undefined
  return checksumOfVolume(autopilot, volume).unwrapOr(undefined)
}
