import {ok, type ResultAsync} from 'neverthrow'
import {ownerOf} from '../../domain/device/deletion.js'
import {parseStorageId} from '../../domain/device/disks.js'
import {refersTo} from '../../domain/device/volume-references.js'
import {dictionary} from '../../domain/dictionary.js'
import {fail, type Failure} from '../../domain/failure.js'
import {guestLabel, commandTopic, type Guest, type GuestType} from '../../domain/guest.js'
import {isCreationTask} from '../../domain/restore-test/test-guest.js'
import {clonedVmid, createdVolumes, wasKilled} from '../../domain/task/killed.js'
import {parseUpid, type Upid} from '../../domain/task/upid.js'
import {homelab, prose, runOn, sentences, type Prose} from '../../domain/text/advice.js'
import {NodeStorageRepository} from '../../repositories/storage/node-storages.js'
import {UnlockService} from '../guest/unlock.js'
import {VolumeUseService} from '../guest/volume-use.js'
import {uninterruptible, type WaitOptions} from '../operation/wait-options.js'
import {Service} from '../service.js'
import {TaskService} from '../task/tasks.js'

interface TaskKind {
  readonly type: GuestType
  /** The lock of the guest that gets the new volumes. */
  readonly lock?: string
  readonly sourceLock?: string
  /** Not set for restores, because only their callers know whether the guest is new. */
  readonly createsGuest?: true
}

/** Migrations are missing, because their copy may be the only one. */
const KINDS = dictionary<TaskKind>({
  move_volume: {type: 'lxc', lock: 'disk'},
  qmclone: {type: 'qemu', lock: 'clone', createsGuest: true},
  qmconfig: {type: 'qemu'},
  qmcreate: {type: 'qemu', lock: 'create', createsGuest: true},
  qmmove: {type: 'qemu'},
  qmrestore: {type: 'qemu', lock: 'create'},
  vzclone: {type: 'lxc', lock: 'create', sourceLock: 'disk', createsGuest: true},
  vzcreate: {type: 'lxc', lock: 'create', createsGuest: true},
  vzrestore: {type: 'lxc', lock: 'create'},
})

/** Where a task has written to. */
interface Target {
  /** Default: the VMID of the task, which for a clone is that of the source. */
  readonly vmid?: number | undefined
  /** Default: any storage of the node. */
  readonly storages?: readonly string[]
}

interface Remains {
  /** What was removed, and what was left alone. */
  readonly notes: Prose[]
  /** What the user must still do, in order. */
  readonly steps: Prose[]
}

/** Removes the locks and volumes that a killed task has left (docs/proxmox/backups.md, "A killed task"). */
export class KilledTaskCleanup extends Service {
  /** Cleans up if the task of a failure was killed, and adds the outcome to its hint. */
  async after(failed: Failure, target: Target): Promise<Failure> {
    if (failed.upid === undefined || !wasKilled(failed)) return failed

    const {notes, steps} = await this.clean(failed.upid, target)
    const hint = sentences(failed.hint, ...notes, ...steps)
    return {...failed, hint, ...(steps.length > 0 && {cleanup: sentences(...steps)})}
  }

  /** Cleans up after a task that a stop has just killed. Returns what was removed, and then the remaining steps. */
  async afterStop(upid: string): Promise<Prose[]> {
    const {id, type = ''} = parseUpid(upid) ?? {}
    const isClone = type.endsWith('clone')
    const vmid = isClone ? clonedVmid(await this.pve.service(TaskService).log(upid).unwrapOr([])) : Number(id)
    if (vmid === undefined) {
      return [`The task may have left an incomplete clone, its volumes, and a lock on guest ${id}`]
    }

    const {notes, steps} = await this.clean(upid, {vmid})
    if (type.endsWith('restore')) {
      steps.push(`Guest ${vmid} may be incomplete. Restore it again, or delete it if it is new`)
    }

    return [...notes, ...steps]
  }

  /** Removes what this login may remove, and never a guest. We must have started or stopped the task, and it has ended. */
  async clean(upid: string, {storages = [], vmid}: Target = {}): Promise<Remains> {
    const remains: Remains = {notes: [], steps: []}
    const task = parseUpid(upid)
    const kind = KINDS[task?.type ?? '']
    if (task === undefined || kind === undefined) return remains

    const {type} = kind
    const source: Guest = {vmid: Number(task.id), type, node: task.node, status: 'unknown', template: false, tags: []}
    const guest = {...source, vmid: vmid ?? source.vmid}
    const cleaned = await this.steps(async function* () {
      if (isCreationTask(task)) {
        const tasks = yield* this.taskList.list(task.node, {vmid: guest.vmid})
        if (tasks.find(isCreationTask)?.upid !== upid) return fail('conflict', 'a later task has used its VMID')
      }

      if (kind.sourceLock !== undefined) yield* this.#unlock(source, kind.sourceLock, remains)
      if (yield* this.cluster.isFree(guest.vmid)) return this.#removeVolumes(task, guest, storages, remains)

      const wasLocked = yield* this.#unlock(guest, kind.lock, remains)
      if (wasLocked && kind.createsGuest) {
        const remove = homelab`proxmox ${commandTopic(type)} delete ${guest.vmid}`
        remains.steps.push(prose`To delete the incomplete ${guestLabel(guest)}: ${remove}`)
      }

      return this.#removeVolumes(task, guest, storages, remains)
    })
    if (cleaned.isErr()) {
      remains.notes.push(`The task may have left a lock or volumes of ${guestLabel(guest)}: ${cleaned.error.message}`)
    }

    return remains
  }

  /** Returns whether the guest had the lock. Fails if its lock may be that of another task. */
  #unlock(guest: Guest, ownLock: string | undefined, {steps}: Remains): ResultAsync<boolean, Failure> {
    return this.steps(async function* () {
      const {node, type, vmid} = guest
      const plan = yield* this.pve.service(UnlockService).plan(guest)
      const {lock, refused} = plan.preview
      if (lock === undefined) return ok(false)

      const state = `${guestLabel(guest)} is locked (${lock})`
      if (lock !== ownLock || refused?.code === 'refused') return fail('locked', `${state}, maybe by another task`)

      const unlocked = await plan.apply(this.#waitOptions())
      if (unlocked.isErr()) {
        const unlock = runOn('node', node)`${type === 'qemu' ? 'qm' : 'pct'} unlock ${vmid}`
        steps.push(prose`The ${state}. To unlock it, on node ${node}: ${unlock}`)
      }

      return ok(true)
    })
  }

  #removeVolumes(task: Upid, guest: Guest, targets: readonly string[], remains: Remains): ResultAsync<void, Failure> {
    return this.steps(async function* () {
      const {node, type, vmid} = guest
      const storages = this.pve.repository(NodeStorageRepository)
      const states = targets.length > 0 ? [] : yield* storages.list(node, [type === 'qemu' ? 'images' : 'rootdir'])
      const usable = states.filter(({active, enabled}) => active && enabled).map(({storage}) => storage)
      const listed = []
      for (const storage of new Set([...targets, ...usable])) {
        const volumes = yield* storages.volumes(node, storage, {vmid})
        listed.push(...volumes.filter(({volume}) => ownerOf(volume) === vmid))
      }

      const created = createdVolumes(listed, yield* this.taskList.log(task), task.startTime)
      const volumeUse = this.pve.service(VolumeUseService)
      const references = (yield* this.cluster.isFree(vmid)) ? [] : yield* volumeUse.references(guest)
      for (const {volume} of listed) {
        if (references.some((reference) => refersTo(reference, volume))) continue

        if (created.includes(volume)) {
          yield* volumeUse.requireExclusive(guest, [{volume}], `delete ${volume}`, {areNew: true})
          await this.#delete(node, volume, remains)
        } else {
          remains.notes.push(`The volume ${volume} is not attached. It was kept, because it may be older than the task`)
        }
      }

      return ok()
    })
  }

  async #delete(node: string, volume: string, {notes, steps}: Remains): Promise<void> {
    const deleted = await this.steps<unknown>(async function* () {
      const upid = yield* this.pve.repository(NodeStorageRepository).delete(node, parseStorageId(volume) ?? '', volume)
      if (upid === undefined) return ok(undefined)
      return this.pve.service(TaskService).waitOk(upid, `deletion of ${volume}`, this.#waitOptions())
    })
    if (deleted.isOk()) {
      notes.push(`The incomplete volume ${volume} was deleted`)
    } else {
      const free = runOn('node', node)`pvesm free ${volume}`
      steps.push(prose`To delete the incomplete volume, on node ${node}: ${free}`)
    }
  }

  /** Without the caller's listeners, which would record a deletion as the task of the operation. */
  #waitOptions(): WaitOptions {
    return uninterruptible({deadline: 0}, this.clock)
  }
}
