import {ok, type Result} from 'neverthrow'
import {KEEP_RULES, parseRetention} from '../../domain/backup/retention.js'
import {NAMED} from '../../domain/cluster/stalled.js'
import {defined} from '../../domain/defined.js'
import {fail, type Failure} from '../../domain/failure.js'
import {guestLabel, type Guest} from '../../domain/guest.js'
import {ignoreFailure, warnOnFailure} from '../../domain/minor-failure.js'
import type {TaskSummary} from '../../domain/task/task.js'
import {parseUpid} from '../../domain/task/upid.js'
import {naturalOrder} from '../../domain/text/natural-order.js'
import {BackupRepository, type VzdumpOptions} from '../../repositories/storage/backups.js'
import type {StorageState} from '../../repositories/storage/node-storages.js'
import type {ApplyOptions} from '../operation/plan.js'
import {startTask} from '../operation/repeat.js'
import type {WaitOptions} from '../operation/wait-options.js'
import {Service} from '../service.js'
import {TaskService} from '../task/tasks.js'

/** Options of a backup. */
export interface BackupRequest extends Omit<VzdumpOptions, 'storage' | 'vmid'> {
  /** Default: the storage in the node's vzdump settings. */
  readonly storage?: string
}

/** A backup task that has been started. */
interface SentBackup {
  readonly upid: string
  /** Set if the backup is protected only to get past the storage's limit. The caller must unprotect it. */
  readonly isTemporarilyProtected?: true
}

/** Starts backups, so that each guest has only one task at a time. */
export class BackupSubmission extends Service {
  private readonly backups = this.pve.repository(BackupRepository)
  private readonly tasks = this.pve.service(TaskService)

  /**
   * Starts a backup. With `remove: false`, it deletes no other backup, whatever the storage's retention and the login's
   * privileges (docs/proxmox/backups.md, "Pruning"). Fails with `permission` if that needs temporary protection, and the
   * caller does not wait.
   * @returns undefined if the guest is not on the node, so that nothing was started
   */
  async send(
    guest: Guest,
    state: StorageState,
    request: BackupRequest,
    known: ReadonlySet<string>,
    options: ApplyOptions,
  ): Promise<Result<SentBackup | undefined, Failure>> {
    const start = async (variant: BackupRequest) =>
      (await this.start(guest, state, variant, known, options)).map((upid) => (upid === undefined ? undefined : {upid}))
    const {remove, ...rest} = request
    if (remove !== false || request.protected === true) return start(request)

    const keepingAll = await start({...rest, 'prune-backups': 'keep-all=1'})
    if (keepingAll.isOk() || keepingAll.error.kind !== 'permission') return keepingAll
    // Protection is the last resort: a storage limits protected backups too, and a killed client cannot remove it.
    if (!(await this.isAtLimit(guest, state))) return start(request)
    if (options.detach === true) {
      return fail('permission', `${guestLabel(guest)} has reached the backup limit of storage ${state.storage}`, {
        hint: 'Omit --no-wait, add --protected or --prune, or grant Datastore.Allocate on the storage',
        details: {reason: 'backup-limit', vmid: guest.vmid, storage: state.storage},
      })
    }

    const started = await start({...request, protected: true})
    return started.map((sent) => sent && {...sent, isTemporarilyProtected: true})
  }

  /** True if vzdump would refuse another unprotected backup with `remove=0`, or if that is unknown. */
  private async isAtLimit({node, vmid}: Guest, {storage}: StorageState): Promise<boolean> {
    const rules = await this.backups.defaults(node, storage).andThen(({keep = 'keep-all=1'}) => parseRetention(keep))
    if (rules.isErr()) return true

    const limit = KEEP_RULES.reduce((sum, rule) => sum + (rules.value[rule] ?? 0), 0)
    if (limit === 0) return false

    const listed = await this.backups.list(node, storage, vmid, NAMED)
    return listed.isErr() || listed.value.filter((backup) => !backup.protected).length >= limit
  }

  private async start(
    guest: Guest,
    {storage, type}: StorageState,
    {compress, fleecing, remove, ...options}: BackupRequest,
    known: ReadonlySet<string>,
    waitOptions: WaitOptions,
  ): Promise<Result<string | undefined, Failure>> {
    const {node, vmid} = guest
    const start = () =>
      this.backups.run(node, {
        ...options,
        vmid,
        storage,
        // A backup server compresses by itself, and only VMs support fleecing.
        ...defined({
          remove,
          compress: type === 'pbs' ? undefined : compress,
          fleecing: guest.type === 'qemu' ? fleecing : undefined,
        }),
      })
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

    warnOnFailure(await this.taskList.stop(task), `stop the second backup of ${guestLabel(guest)}`, quiet)
    const ended = await this.tasks.wait(upid, `end of the second backup of ${guestLabel(guest)}`, quiet)
    ignoreFailure(ended, 'a stopped task ends with a failure')
  }

  /** New backup tasks of the guest, oldest first. */
  private async newTasks({node, vmid}: Guest, known: ReadonlySet<string>): Promise<TaskSummary[]> {
    const listed = await this.taskList.list(node, {type: 'vzdump', vmid})
    return listed
      .unwrapOr([])
      .filter(({upid}) => isNew(upid, known))
      .sort((a, b) => startTimeMs(a.upid) - startTimeMs(b.upid) || naturalOrder(a.upid, b.upid))
  }
}

function startTimeMs(upid: string): number {
  return parseUpid(upid)?.startTime.getTime() ?? 0
}

/**
 * True if a task is new. `known` holds only the node's recent tasks, so a task that is older than all of them is not
 * new.
 */
function isNew(upid: string, known: ReadonlySet<string>): boolean {
  const isOld = known.size > 0 && startTimeMs(upid) < Math.min(...[...known].map((knownUpid) => startTimeMs(knownUpid)))
  return !known.has(upid) && !isOld
}
