import {err, ok, type Result, type ResultAsync} from 'neverthrow'
import {compact} from '../../domain/compact.js'
import type {DeletedVolume} from '../../domain/device/deletion.js'
import {parseStorageId} from '../../domain/device/disks.js'
import type {Failure} from '../../domain/failure.js'
import type {ApplyOptions} from '../operation/plan.js'
import {checkDeadline, type WaitOptions} from '../operation/wait-options.js'
import {Service} from '../service.js'
import {TaskService} from '../task/tasks.js'

/** Resolves when a deletion has returned: with its UPID if it did not wait for its task. */
type Deletion = Promise<string | undefined>

/**
 * Deletes one guest at a time on each shared storage. Such a storage has one lock for the whole cluster, and a task
 * that cannot get it within ten seconds deletes the VM but leaves its disk.
 */
export class DeletionQueue extends Service {
  private readonly lastByStorage = new Map<string, Deletion>()

  /**
   * Calls `remove` after the earlier deletions on the shared storages of these volumes. Fails with `timeout` or
   * `interrupted`, without calling it, if the wait ends first.
   */
  run<T extends {readonly upid?: string} | undefined>(
    volumes: readonly DeletedVolume[],
    options: ApplyOptions,
    remove: () => PromiseLike<Result<T, Failure>>,
  ): Promise<Result<T, Failure>> {
    const storages = new Set(compact(volumes.map(({volume}) => parseStorageId(volume))))
    const earlier = new Map([...this.lastByStorage].filter(([storage]) => storages.has(storage)))
    const removed = Promise.resolve(this.waitFor(earlier, options)).then<Result<T, Failure>>((waited) =>
      waited.isErr() ? err(waited.error) : remove(),
    )
    const deletion = removed.then(
      (result) => (options.detach === true && result.isOk() ? result.value?.upid : undefined),
      () => undefined,
    )
    for (const storage of storages) this.lastByStorage.set(storage, deletion)
    return removed
  }

  private waitFor(earlier: ReadonlyMap<string, Deletion>, options: WaitOptions): ResultAsync<void, Failure> {
    return this.steps(async function* () {
      if (earlier.size === 0) return ok()

      const {storages} = await this.cluster.resources('storage').unwrapOr({storages: []})
      // A storage that the login cannot see may be shared.
      const local = new Set(storages.filter(({shared}) => !shared).map(({storage}) => storage))
      for (const [storage, deletion] of earlier) {
        if (local.has(storage)) continue

        const what = `another deletion on storage ${storage}`
        const upid = await deletion
        if (upid !== undefined) yield* this.pve.service(TaskService).wait(upid, what, options)

        const late = checkDeadline(options, this.clock, what)
        if (late !== undefined) return err(late)
      }

      return ok()
    })
  }
}
