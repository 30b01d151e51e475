import {err, ok, type Result, type ResultAsync} from 'neverthrow'
import {parseBackupVolume} from '../../domain/backup/backup.js'
import {failure, type Failure} from '../../domain/failure.js'
import {memoryOverrides, savedMemory} from '../../domain/restore-test/adapt.js'
import {formatSize} from '../../domain/text/size.js'
import {until} from '../../domain/time/until.js'
import {GIB} from '../../domain/units.js'
import {NodeStorageRepository, type StorageState} from '../../repositories/storage/node-storages.js'
import type {PreparedRestore, RestoreRequest} from '../backup/restore-request.js'
import {BackupRestoreService} from '../backup/restore.js'
import {Service} from '../service.js'
import {GUEST_CONTENT} from '../../domain/storage/content.js'

/** The usual ratio of data to its compressed archive. `guard` covers data that compresses better. */
const COMPRESSION = 2
/** What stays free on a thin storage. It is more than a restore writes between two polls. */
const RESERVE = {share: 0.05, leastBytes: 5 * GIB}
const POLL_MS = 2000

type RestorePlanning = ReturnType<BackupRestoreService['plan']>

/** The restore of a test guest that fits its node. */
export interface Fit {
  readonly plan: RestorePlanning extends ResultAsync<infer Plan, Failure> ? Plan : never
  /** The memory that the test guest does not get, such as `2 GiB of its memory`. */
  readonly lessMemory: string | undefined
  /** Thin storages with space for the estimated data, but not for the full size of the disks. They need `guard`. */
  readonly tightStorages: readonly string[]
}

/** Fits test guests into the free memory and space of a node. */
export class FitService extends Service {
  private readonly restores = this.pve.service(BackupRestoreService)
  private readonly storages = this.pve.repository(NodeStorageRepository)

  /**
   * Plans a restore at full size if that fits. Otherwise a VM gets the free memory, and a thin storage needs space only
   * for the data. Fails like `BackupRestoreService.plan`.
   */
  async plan(saved: Readonly<Record<string, string>>, request: RestoreRequest): Promise<Result<Fit, Failure>> {
    const whole = await this.restores.plan({...request, overcommit: false})
    if (whole.isOk()) return ok({plan: whole.value, lessMemory: undefined, tightStorages: []})
    if (!['no-capacity', 'refused'].includes(whole.error.kind)) return err(whole.error)

    const isVm = parseBackupVolume(request.backup)?.type === 'qemu'
    const memory = isVm ? memoryOverrides(saved, await this.freeMemory(request)) : {}
    const settings = {...request.settings, options: {...request.settings.options, ...memory}}
    const reduced = await this.restores.plan({...request, settings, overcommit: true})
    if (reduced.isErr()) return err(reduced.error)

    const missingBytes = savedMemory(saved) - savedMemory({...saved, ...memory})
    const lessMemory = missingBytes > 0 ? `${formatSize(missingBytes)} of its memory` : undefined
    const tight = await this.tightStorages(reduced.value.prepared)
    return tight.map((tightStorages) => ({plan: reduced.value, lessMemory, tightStorages}))
  }

  /**
   * Watches storages until `signal` aborts. Returns `no-capacity` as soon as one is nearly full: the caller must then
   * stop its restore, because a full thin pool stops all guests on it.
   */
  async guard(node: string, storages: readonly string[], signal: AbortSignal): Promise<Failure | undefined> {
    if (storages.length === 0) return undefined
    const poll = async (): Promise<Failure | undefined> => {
      for (const storage of storages) {
        const state = await this.stateOf(node, storage)
        if (state?.freeBytes !== undefined && state.freeBytes < reserveOf(state))
          return storageFull(`the test was stopped: storage "${storage}" has only ${formatSize(state.freeBytes)} free`)
      }

      return undefined
    }
    return until<Failure | undefined>(poll, {clock: this.clock, late: () => undefined, pauseMs: POLL_MS, signal})
  }

  /** The free memory of the requested node, or else the most that a node has. */
  private async freeMemory({memoryCeiling = 1, node}: RestoreRequest): Promise<number> {
    const {nodes} = await this.cluster.current({}).unwrapOr({nodes: []})
    const free = nodes
      .filter((candidate) => candidate.node === (node ?? candidate.node))
      .map(({memoryBytes = 0, memoryUsedBytes = Infinity}) => memoryBytes * memoryCeiling - memoryUsedBytes)
    return Math.max(0, ...free)
  }

  private async tightStorages(prepared: PreparedRestore): Promise<Result<string[], Failure>> {
    const {node, plan} = prepared
    const tight: string[] = []
    for (const {bytes = 0, storage} of plan.storages) {
      const state = await this.stateOf(node, storage)
      if (state?.freeBytes === undefined)
        return err(failure('no-capacity', `cannot read the free space of storage "${storage}" on node ${node}`))
      if (bytes <= state.freeBytes) continue
      const needed = Math.min(bytes, estimateData(prepared, state)) + reserveOf(state)
      if (needed > state.freeBytes) {
        const free = `storage "${storage}" has ${formatSize(state.freeBytes)} free on node ${node}`
        return err(storageFull(`${free}, but the data and a reserve need about ${formatSize(needed)}`))
      }

      tight.push(storage)
    }

    return ok(tight)
  }

  private async stateOf(node: string, storage: string): Promise<StorageState | undefined> {
    const states = await this.storages.list(node, GUEST_CONTENT).unwrapOr([])
    return states.find((state) => state.storage === storage)
  }
}

/** Estimates the bytes that a restore writes to a storage. The API does not tell how much data a backup holds. */
function estimateData({backup, plan, type}: PreparedRestore, {storage, usedBytes}: StorageState): number {
  const {sizeBytes = Infinity, volume} = backup
  if (type === 'lxc' || parseBackupVolume(volume)?.server !== true) return sizeBytes * COMPRESSION
  // A backup server reports the size of a VM's disks. The original cannot hold more data than its whole storage.
  const isOnStorage = Object.values(plan.saved.values).some((value) => value.startsWith(`${storage}:`))
  return isOnStorage ? (usedBytes ?? Infinity) : Infinity
}

function reserveOf({totalBytes = 0}: StorageState): number {
  return Math.max(RESERVE.leastBytes, totalBytes * RESERVE.share)
}

function storageFull(message: string): Failure {
  return failure('no-capacity', message, {details: {reason: 'storage-full'}})
}
