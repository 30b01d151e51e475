import {err, ok, type Result} from 'neverthrow'
import {defined} from '../../domain/defined.js'
import type {Failure} from '../../domain/failure.js'
import {guestLabel, type Guest} from '../../domain/guest.js'
import type {TaskSummary} from '../../domain/task/task.js'
import {parseUpid} from '../../domain/task/upid.js'
import {BackupRepository, type VzdumpOptions} from '../../repositories/storage/backups.js'
import type {StorageState} from '../../repositories/storage/node-storages.js'
import {startTask} from '../operation/repeat.js'
import type {WaitOptions} from '../operation/wait-options.js'
import {Service} from '../service.js'
import {TaskService} from '../task/tasks.js'
import {naturalOrder} from '../../domain/text/natural-order.js'

/** Options of a backup. */
export interface BackupRequest extends Omit<VzdumpOptions, 'storage' | 'vmid'> {
  /** Default: the storage in the node's vzdump settings. */
  readonly storage?: string
}

/** Starts backups, so that each guest has only one task at a time. */
export class BackupSubmission extends Service {
  private readonly backups = this.pve.repository(BackupRepository)
  private readonly tasks = this.pve.service(TaskService)

  /** @returns the UPID; undefined if the guest is not on the node, so that nothing was started */
  async send(
    guest: Guest,
    {storage, type}: StorageState,
    {compress, fleecing, remove, ...options}: BackupRequest,
    known: ReadonlySet<string>,
    waitOptions: WaitOptions,
  ): Promise<Result<string | undefined, Failure>> {
    const {node, vmid} = guest
    const run = (pruning: Pick<VzdumpOptions, 'prune-backups' | 'remove'>) =>
      this.backups.run(node, {
        ...options,
        ...pruning,
        vmid,
        storage,
        // A backup server compresses by itself, and only VMs support fleecing.
        ...defined({
          compress: type === 'pbs' ? undefined : compress,
          fleecing: guest.type === 'qemu' ? fleecing : undefined,
        }),
      })
    // Without `keep-all`, the server refuses an unprotected backup once the storage has its maximum number. `keep-all`
    // needs an extra privilege.
    const start = () =>
      remove === false && options.protected !== true
        ? run({'prune-backups': 'keep-all=1'}).orElse((failed) =>
            failed.kind === 'permission' ? run({remove}) : err(failed),
          )
        : run(defined({remove}))
    // The server accepts duplicate backup requests, so retry only if no backup has started.
    const mayRepeat = async () =>
      (await this.taskList.list(node, {type: 'vzdump', vmid}))
        .map((tasks) => tasks.every(({upid}) => !isNew(upid, known)))
        .unwrapOr(false)
    const sent = await startTask(this.pve, {node, type: 'vzdump', vmid, known}, start, {
      signal: waitOptions.signal,
      mayRepeat,
    })
    return sent.isOk() && sent.value === undefined ? ok((await this.newTasks(guest, known))[0]?.upid) : sent
  }

  /** UPID of another backup task that was started immediately before ours; undefined if ours has already ended. */
  async findEarlierTask(guest: Guest, ours: string, known: ReadonlySet<string>): Promise<string | undefined> {
    const tasks = await this.newTasks(guest, known)
    const own = tasks.find(({upid}) => upid === ours)
    const [first] = tasks.filter(({state, upid}) => upid === ours || state !== 'failed')
    return own?.state === 'running' && first?.upid !== ours ? first?.upid : undefined
  }

  /** Cancels our queued backup task. */
  async cancel(upid: string, guest: Guest, {onStep: _, ...quiet}: WaitOptions): Promise<void> {
    const task = parseUpid(upid)
    if (task === undefined) return
    await this.taskList.stop(task)
    await this.tasks.wait(upid, `end of the second backup of ${guestLabel(guest)}`, quiet)
  }

  /** New backup tasks of the guest, oldest first. */
  private async newTasks({node, vmid}: Guest, known: ReadonlySet<string>): Promise<TaskSummary[]> {
    const listed = await this.taskList.list(node, {type: 'vzdump', vmid})
    return listed
      .unwrapOr([])
      .filter(({upid}) => isNew(upid, known))
      .sort((a, b) => startOf(a.upid) - startOf(b.upid) || naturalOrder(a.upid, b.upid))
  }
}

function startOf(upid: string): number {
  return parseUpid(upid)?.startTime.getTime() ?? 0
}

/**
 * True if a task is new. `known` holds only the node's recent tasks, so a task that is older than all of them is not
 * new.
 */
function isNew(upid: string, known: ReadonlySet<string>): boolean {
  const isOld = known.size > 0 && startOf(upid) < Math.min(...[...known].map((knownUpid) => startOf(knownUpid)))
  return !known.has(upid) && !isOld
}
