import {err, ok, type ResultAsync} from 'neverthrow'
import {importTargets} from '../../domain/device/disks.js'
import type {FailureDetails} from '../../domain/failure-details.js'
import {failure, hasTaskEnded, type Failure} from '../../domain/failure.js'
import type {GuestType} from '../../domain/guest.js'
import {POOL_FILLED, POOL_RISK, PoolWatch, stopReserve} from '../../domain/storage/pool-watch.js'
import {isThick} from '../../domain/storage/storage.js'
import type {TaskReport} from '../../domain/task/task.js'
import {readUpid} from '../../domain/task/upid.js'
import {homelab, prose} from '../../domain/text/advice.js'
import {formatSize} from '../../domain/text/size.js'
import type {Pve} from '../../repositories/pve.js'
import {NodeStorageRepository} from '../../repositories/storage/node-storages.js'
import type {WaitOptions} from '../operation/wait-options.js'
import {Service} from '../service.js'
import {TaskService} from '../task/tasks.js'
import {KilledTaskCleanup} from './killed-task.js'
import {RunningCopies, waitForRival, type Rival} from './running-copies.js'

/** A volume that a task fills with data. */
export interface WrittenVolume {
  readonly storage: string
  /** Its full size; absent or 0 if that is unknown. */
  readonly bytes?: number | undefined
  /** The size of its data, if that is known. */
  readonly writtenBytes?: number | undefined
  /** The free space at which the task is stopped; 0 for never. By default, the first reading decides. */
  readonly reserveBytes?: number | undefined
  /** The reserve at which it is stopped if it does not fit beside other restores, whose data no check has counted. */
  readonly yieldBytes?: number | undefined
  /** Set by restores: the nodes whose restores count for that. */
  readonly rivalNodes?: readonly string[] | undefined
}

/** What a task writes to the storages of one node. */
export interface TaskWrites {
  readonly node: string
  readonly type: GuestType
  /** `unknown` for the task of an earlier process. It is never stopped, but no storage may fill up. */
  readonly volumes: readonly WrittenVolume[] | 'unknown'
  /** Set for a task that not even the user should stop. */
  readonly neverStops?: boolean
  /** Set if the caller stops the task when the wait ends early. */
  readonly isStoppedByCaller?: boolean
}

/** What a task writes that sets these options of a guest. */
export function importWrites(
  {node, type}: Pick<TaskWrites, 'node' | 'type'>,
  options: Readonly<Record<string, unknown>>,
): TaskWrites {
  return {node, type, volumes: importTargets(options).map((storage) => ({storage}))}
}

/** Each reading runs `lvs` on the node, so a pool is read less often for a task that is never stopped. */
const INTERVAL_MS = {stoppable: 1000, other: 5000}
export const NO_SPACE_HINT = prose`Free up space, or choose another storage. See: ${homelab`proxmox storage list`}`

/**
 * Waits for one task that copies disks, and checks that it has not filled a thin storage: the writes of all guests in
 * the pool then fail, and the task can still end with OK. A stop is the last resort, because the pool's figures lag
 * (docs/proxmox/backups.md, "Restoring to a thin pool").
 */
export class PoolGuard extends Service {
  private readonly pools = new Map<string, PoolWatch>()
  private readonly warnings = new Set<string>()
  private nextReadMs = 0
  /** Why the task was stopped. */
  private shortage: {readonly storage: string; readonly freeBytes: number} | undefined
  /** A task that was still competing for a pool at the last reading. */
  private rival: Rival | undefined
  /** The nodes from which a migration may arrive. */
  private senders: readonly string[] = []

  constructor(
    pve: Pve,
    private readonly writes: TaskWrites,
    private readonly options: WaitOptions,
  ) {
    super(pve)
    if (writes.volumes === 'unknown') return

    for (const [storage, volumes] of Map.groupBy(writes.volumes, (volume) => volume.storage)) {
      const maxBytes = volumes.reduce((sum, {bytes = 0, writtenBytes = bytes}) => sum + writtenBytes, 0)
      this.pools.set(storage, new PoolWatch(maxBytes, volumes[0]?.reserveBytes, volumes[0]?.yieldBytes))
    }
  }

  /**
   * Like `TaskService.waitOk`. Also fails with `no-capacity` if the task had to be stopped, or if a pool became full;
   * `hasFilledPool` tells the two apart. Warns if a pool cannot be read.
   * Cleans up after a task that was killed.
   * @param vmid the guest that the task creates
   */
  waitOk(upid: string, what: string, vmid?: number): ResultAsync<TaskReport, Failure> {
    const {volumes} = this.writes
    const storages = volumes === 'unknown' ? [] : volumes.map(({storage}) => storage)
    const cleanup = this.pve.service(KilledTaskCleanup)
    return this.watch(upid, what).mapErr((failed) => cleanup.after(failed, {vmid, storages}))
  }

  private watch(upid: string, what: string): ResultAsync<TaskReport, Failure> {
    return this.steps(async function* () {
      const ended = await this.pve.service(TaskService).waitOk(upid, what, this.options, {
        whileRunning: async () => {
          if (this.clock.now() >= this.nextReadMs) {
            await this.read()
            await this.chooseReserves()
            await this.readRivals(upid)
          }

          await this.stopIfNeeded(upid)
          return Math.max(0, this.nextReadMs - this.clock.now())
        },
      })
      const failed = ended.isErr() ? ended.error : undefined
      if (failed !== undefined && !hasTaskEnded(failed)) {
        if (this.writes.isStoppedByCaller === true || !this.warnUnwatched()) return err(failed)

        // Waiting again would report OK for a task that fills the pool.
        const hint = prose`The task is still running. To stop it: ${homelab`proxmox task stop ${upid}`}`
        const details: FailureDetails = {...failed.details, unwatched: true}
        return err(this.writes.neverStops === true ? failed : {...failed, hint, details})
      }

      const filled = await this.checkAfter(what, failed)
      if (filled !== undefined) return err({...filled, upid})
      return ok(yield* ended.mapErr((cause) => this.stoppedFailure(what, cause)))
    })
  }

  /** For a task that the command does not follow: warns if its disks may not fit. */
  async leaveUnwatched(): Promise<void> {
    await this.read()
    this.warnUnwatched()
  }

  private async read(): Promise<void> {
    const {node, type, volumes} = this.writes
    this.nextReadMs = Infinity
    if (volumes !== 'unknown' && this.pools.size === 0) return

    const content = type === 'qemu' ? 'images' : 'rootdir'
    const states = await this.pve.repository(NodeStorageRepository).list(node, [content]).unwrapOr([])
    for (const state of states) {
      if (isThick(state)) {
        this.pools.delete(state.storage)
      } else if (volumes === 'unknown' && !this.pools.has(state.storage)) {
        this.pools.set(state.storage, new PoolWatch(0, 0))
      }
    }

    const now = this.clock.now()
    for (const [storage, pool] of this.pools) {
      // An inactive storage reports 0 for all figures.
      const {freeBytes, totalBytes = 0} = states.find((state) => state.storage === storage) ?? {}
      if (freeBytes !== undefined && totalBytes > 0) {
        pool.add(freeBytes)
      } else if (volumes !== 'unknown' && this.options.signal?.aborted !== true) {
        this.warn(`could not read the free space of ${this.label(storage)} during the task. Check that it is not full`)
      }

      const intervalMs = pool.isStoppable ? INTERVAL_MS.stoppable : INTERVAL_MS.other
      this.nextReadMs = Math.min(this.nextReadMs, now + intervalMs)
    }
  }

  /** Decides when a task is stopped, unless its caller has. Inside the reserve, it would be stopped at once. */
  private async chooseReserves(): Promise<void> {
    for (const [storage, pool] of this.pools) {
      if (pool.reserveBytes !== undefined || !pool.mayGetCrowded) continue

      const {nodes} = await this.cluster.resources('node').unwrapOr({nodes: []})
      const reserveBytes = stopReserve(nodes, this.writes.node)
      if (!pool.mayNotFit) {
        pool.reserveBytes = 0
        pool.yieldBytes = reserveBytes
        const others = nodes.filter(({node, status}) => node !== this.writes.node && status === 'online')
        this.senders = others.map(({node}) => node)
        continue
      }

      pool.reserveBytes = pool.freeBytes > reserveBytes ? reserveBytes : 0
      if (pool.reserveBytes === 0) {
        const state = `${this.label(storage)} has only ${formatSize(pool.freeBytes)} free`
        this.warn(`${state}, so the task cannot be stopped in time. ${POOL_RISK}`)
      }
    }
  }

  private async stopIfNeeded(upid: string): Promise<void> {
    const found = [...this.pools].find(([, pool]) => pool.needsStop || pool.mustYield)
    if (found === undefined || this.shortage !== undefined) return

    const [storage, {freeBytes}] = found
    const stopped = await readUpid(upid).asyncAndThen((task) => this.taskList.stop(task))
    if (stopped.isOk()) {
      this.shortage = {storage, freeBytes}
    } else {
      const text = `${this.label(storage)} is almost full, but the task cannot be stopped: ${stopped.error.message}`
      // Warnings are printed when the command ends, which is too late for this one.
      this.warn(text, this.options.onNote)
    }
  }

  private async readRivals(upid: string): Promise<void> {
    const {node, volumes} = this.writes
    if (volumes === 'unknown' || this.shortage !== undefined) return

    this.rival = undefined
    for (const [storage, pool] of this.pools) {
      if (pool.yieldBytes === 0 || !pool.mayGetCrowded) continue

      // Restores ignore other kinds of copies, which give way to them. Each of those assumes that the others are as
      // large as itself, so the largest one is stopped whenever their sum does not fit.
      const nodes = volumes.find((volume) => volume.storage === storage)?.rivalNodes
      const unsized = nodes === undefined ? {bytes: pool.maxBytes, senders: this.senders} : undefined
      const rivals = await this.pve.service(RunningCopies).into(storage, nodes ?? [node], upid, unsized)
      for (const rival of rivals) pool.rivals.set(rival.upid, rival.bytes)

      this.rival ??= rivals[0]
    }
  }

  /**
   * Returns `no-capacity` if a pool is full after a task, or was full during it. `waitOk` includes this check.
   * @param failed the failure of the task itself
   */
  async checkAfter(what: string, failed?: Failure): Promise<Failure | undefined> {
    await this.read()
    for (const [storage, {freeBytes, hasFilled}] of this.pools) {
      // A task that fails in a pool that was already full could not allocate its volumes.
      const isFull = freeBytes === 0 && failed === undefined && this.writes.volumes !== 'unknown'
      if (!isFull && !hasFilled) continue

      const cause = `${this.label(storage)} ran out of space`
      const others = 'Other guests on that storage may have lost writes'
      // A failed task has deleted its volumes, so the guest can still be rolled back.
      if (freeBytes > 0 && failed !== undefined) {
        this.warn(`${cause}. ${others}`)
        this.shortage ??= {storage, freeBytes: 0}
        continue
      }

      return failure('no-capacity', `${what} failed: ${cause}, so the new disks may be damaged`, {
        ...(failed?.taskLog !== undefined && {taskLog: failed.taskLog}),
        hint: `Free up space now. ${others}`,
        details: {...failed?.details, reason: POOL_FILLED, storage},
      })
    }

    return undefined
  }

  /** Replaces the error of a stopped task. Its log is dropped, because a cut stream reads like a damaged backup. */
  private stoppedFailure(what: string, failed: Failure): Failure {
    if (this.shortage === undefined) return failed

    const {freeBytes, storage} = this.shortage
    const {details, taskLog: _log, ...rest} = failed
    return {
      ...rest,
      kind: 'no-capacity',
      message: `${what} was stopped: ${this.label(storage)} had only ${formatSize(freeBytes)} free`,
      hint: this.rival === undefined ? NO_SPACE_HINT : waitForRival(this.rival),
      details: {...details, reason: 'storage-full', storage, freeBytes},
    }
  }

  /** Returns whether any pool is at risk. */
  private warnUnwatched(): boolean {
    const tight = [...this.pools].filter(([, {isTight}]) => isTight)
    for (const [storage, {freeBytes}] of tight) {
      const state = `${this.label(storage)} has ${formatSize(freeBytes)} free`
      this.warn(`${state}, and is not watched while the task continues. ${POOL_RISK}`)
    }

    return tight.length > 0
  }

  private warn(text: string, show = this.options.onWarning): void {
    if (!this.warnings.has(text)) show?.(text)

    this.warnings.add(text)
  }

  private label(storage: string): string {
    return `storage "${storage}" on ${this.writes.node}`
  }
}
