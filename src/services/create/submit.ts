import {err, ok, type Result, type ResultAsync} from 'neverthrow'
import {fail, hasTaskEnded, withDetails, type Failure} from '../../domain/failure.js'
import type {GuestOptions} from '../../domain/guest-config/options.js'
import {withOrigin, type Unfinished} from '../../domain/guest-config/origin.js'
import {guestLabel, commandTopic, type Guest, type GuestType} from '../../domain/guest.js'
import type {GuestRequirements} from '../../domain/placement/new-guest.js'
import {hasFilledPool} from '../../domain/storage/pool-watch.js'
import type {TaskReport} from '../../domain/task/task.js'
import {homelab, prose} from '../../domain/text/advice.js'
import {
  isDiskLock,
  isLockTimeout,
  isLockTimeoutOf,
  isNotStarted,
  isVmidRetired,
  isVmidTaken,
} from '../../repositories/failure.js'
import {GuestRepository, NewGuestRepository, type CloneOptions} from '../../repositories/guest/guests.js'
import type {Pve} from '../../repositories/pve.js'
import type {ApplyOptions} from '../operation/plan.js'
import {recoverTask, type ExpectedTask} from '../operation/repeat.js'
import {checkDeadline} from '../operation/wait-options.js'
import {Service} from '../service.js'
import {PoolGuard, type TaskWrites} from '../storage/pool-guard.js'
import {VmidPicker} from './free-vmid.js'
import type {Handover} from './request.js'

/**
 * Maximum number of attempts if other clients take the VMID. The number of VMIDs to choose from doubles each time, so even with
 * 25 clients about five attempts are enough.
 */
const MAX_RACES = 40
/** Retry interval in ms while another clone locks the container. */
const BUSY_POLL_MS = 1000

interface NewGuestOptions {
  readonly name: string
  /** Requested VMID, which is never changed; undefined: choose a free one. */
  readonly vmid?: number
  /** The free VMID to try first. */
  readonly firstVmid?: number | undefined
  /** Range of free VMIDs for a node. */
  readonly vmidsOn?: GuestRequirements['vmidsOn']
  /** Rules out a free VMID. It is not asked about a requested one. */
  readonly isUnsafeVmid?: (vmid: number) => Promise<boolean>
  /** Marks the guest as unfinished, because further steps follow. */
  readonly unfinished?: Unfinished | undefined
  readonly handover?: Handover | undefined
  /** The volumes that the task fills with data. */
  readonly writes: TaskWrites
}

/** A new guest with all its options but the VMID. */
export interface NewGuestRequest extends NewGuestOptions {
  readonly type: GuestType
  readonly parameters: GuestOptions
  /** Type of the task, if it is not `qmcreate` or `vzcreate`. */
  readonly taskType?: string
  /** True if a failed task does not remove the guest. Then there is no retry, because it would create a second one. */
  readonly leavesRemains?: true
}

/** A clone with all its options but the VMID. */
export interface CloneRequest extends Pick<NewGuestOptions, 'writes'> {
  readonly source: Guest
  /** The notes of the source, which the clone inherits unless its options have others. */
  readonly sourceNotes: unknown
  readonly options: Omit<CloneOptions, 'newid'>
}

/** How to start the Proxmox task that creates a guest, with any VMID. */
export interface CreationTask extends NewGuestOptions {
  readonly node: string
  /** Describes the operation for messages: `creation of web (VM 104)`. */
  describe(vmid: number): string
  send(vmid: number): ResultAsync<string, Failure>
  /** The task to search for if the response is lost. */
  task(vmid: number): ExpectedTask
  /**
   * Checks that a guest is ours after its task was found following a lost response. Another client could have used the
   * same VMID.
   */
  isOurs?(vmid: number): ResultAsync<boolean, Failure>
  readonly leavesRemains?: true
  /** The container to clone, which is locked while another clone of it is running. */
  readonly clonedContainer?: Guest
}

/** The VMID conflicts of one guest so far. */
interface Races {
  count: number
  /** Attempts that could not lock the source of a clone. */
  lockTimeouts?: number
  /** VMIDs that other clients took first. */
  readonly lost: Set<number>
}

/** A creation task that has started. */
export interface RunningCreation {
  readonly creation: CreationTask
  readonly vmid: number
  readonly upid: string
  /** False if the response was lost, and the task was found in the task list. */
  readonly isAnswered: boolean
  readonly races: Races
}

interface SubmittedGuest {
  readonly vmid: number
  /** Contains only the UPID if the command did not wait. */
  readonly task: TaskReport
}

/** The task of `POST /nodes/{node}/{type}`, which creates or restores a guest. */
export function createTask(pve: Pve, request: NewGuestRequest, node: string): CreationTask {
  const {name, parameters, taskType, type} = request
  // A restored guest keeps the notes of its backup.
  const withNotes = (vmid: number): GuestOptions =>
    taskType === undefined
      ? {...parameters, description: stampNotes(pve, request, parameters['description'], vmid, templateOf(parameters))}
      : parameters
  return {
    ...request,
    node,
    describe: (vmid) => `${taskType === undefined ? 'creation' : 'restore'} of ${guestLabel({type, vmid, name})}`,
    send: (vmid) => pve.repository(NewGuestRepository).create(type, node, vmid, name, withNotes(vmid)),
    task: (vmid) => ({node, vmid, type: taskType ?? (type === 'qemu' ? 'qmcreate' : 'vzcreate')}),
    isOurs: (vmid) =>
      pve
        .repository(GuestRepository)
        .config({type, vmid, node})
        .map(
          (config) =>
            config[type === 'qemu' ? 'name' : 'hostname'] === name &&
            (parameters['smbios1'] === undefined || config['smbios1'] === parameters['smbios1']),
        ),
  }
}

/** The task of `POST /nodes/{node}/{type}/{vmid}/clone`. It runs on the node of the source. */
export function cloneTask(pve: Pve, request: CloneRequest & NewGuestOptions, target: string): CreationTask {
  const guests = pve.repository(GuestRepository)
  const {name, options, source, sourceNotes} = request
  const {node, type} = source
  return {
    ...request,
    node: target,
    describe: (vmid) => `clone of ${guestLabel(source)} to VMID ${vmid}`,
    send: (newid) => {
      const description = stampNotes(
        pve,
        request,
        options.description ?? sourceNotes,
        newid,
        source.template ? source.name : undefined,
      )
      return guests.clone(source, {newid, ...options, description})
    },
    task: (vmid) => ({
      node,
      vmid: source.vmid,
      type: type === 'qemu' ? 'qmclone' : 'vzclone',
      // The log of a container clone may not name the new VMID. But a container has only one clone task at a time,
      // and the new container exists as soon as the task starts.
      isOurs: (log) =>
        log.some((line) => new RegExp(`\\b${vmid}\\b`).test(line)) ||
        (type === 'lxc' &&
          guests.config({type, node, vmid}).match(
            ({hostname}) => hostname === name,
            () => false,
          )),
    }),
    ...(type === 'lxc' && {clonedContainer: source}),
  }
}

/** Returns the name of a container's template file without its version, because the catalog drops old versions. */
function templateOf({ostemplate}: GuestOptions): string | undefined {
  return /:vztmpl\/([^_/]+)_\d[^_/]*_[^_/]+\.tar\.\w+$/.exec(String(ostemplate))?.[1]
}

/** Adds the creation time, the template and the marker of an unfinished guest to its notes. */
function stampNotes(
  pve: Pve,
  {handover, unfinished}: NewGuestOptions,
  notes: unknown,
  vmid: number,
  from: string | undefined,
): string {
  return withOrigin(notes, vmid, {createdMs: pve.serverClock.now(), from, unfinished, ...handover})
}

/**
 * Runs creation tasks, and picks another VMID if a different client takes one first. VMIDs cannot be reserved, and the
 * conflict may show in the response or only in the task.
 */
export class NewGuestService extends Service {
  private readonly vmids = this.pve.service(VmidPicker)

  /** Starts the task and, unless `options.detach` is set, waits for it. */
  async submit(creation: CreationTask, options: ApplyOptions): Promise<Result<SubmittedGuest, Failure>> {
    const started = await this.start(creation, options)
    if (started.isErr()) return err(started.error)
    if (options.detach !== true) return this.wait(started.value, options)

    const {upid, vmid} = started.value
    return ok({vmid, task: {upid, outcome: 'ok', exitStatus: '', durationSeconds: 0}})
  }

  /** Sends the request until the server accepts a VMID. A failure has the last VMID in its `details`. */
  async start(
    creation: CreationTask,
    options: ApplyOptions,
    races: Races = {count: 0, lost: new Set()},
  ): Promise<Result<RunningCreation, Failure>> {
    const known = creation.vmid ?? (races.count === 0 ? creation.firstVmid : undefined)
    const picked = known === undefined ? await this.pickVmid(creation, races) : ok(known)
    if (picked.isErr()) return err(picked.error)

    const vmid = picked.value
    const sinceMs = this.clock.now()
    const sent = await creation.send(vmid)

    // The response may be lost. A VMID can be taken only once, so repeating the request is harmless.
    let isAnswered = sent.isOk()
    const repeat = () => creation.send(vmid).andTee(() => (isAnswered = true))
    const found = sent.isOk()
      ? sent
      : await recoverTask(this.pve, creation.task(vmid), repeat, {failed: sent.error, sinceMs}, options)
    if (found.isErr()) {
      return this.retry({creation, vmid, races}, withGuestDetails(found.error, creation, vmid), options)
    }

    if (options.detach === true) await new PoolGuard(this.pve, creation.writes, options).leaveUnwatched()
    return ok({creation, vmid, upid: found.value, isAnswered, races})
  }

  /** Waits for the task. After a conflict, the result is that of another task, with another VMID. */
  async wait(running: RunningCreation, options: ApplyOptions): Promise<Result<SubmittedGuest, Failure>> {
    const ended = await this.taskResult(running, options)
    if (ended.isOk()) return ok({vmid: running.vmid, task: ended.value})

    const again = await this.retry(running, ended.error, options)
    return again.isErr() ? err(again.error) : this.wait(again.value, options)
  }

  private async pickVmid({isUnsafeVmid, node, vmidsOn}: CreationTask, {lost}: Races): Promise<Result<number, Failure>> {
    const unsafe = new Set<number>()
    for (;;) {
      const picked = await this.vmids.pick(lost, vmidsOn?.(node))
      if (picked.isErr()) return picked

      const vmid = picked.value
      // The picker repeats itself if it knows no other VMID.
      if (unsafe.has(vmid)) {
        return fail('vmid-conflict', `the free VMID ${vmid} may own volumes of a lost guest`, {
          hint: 'Choose another one with --vmid',
        })
      }

      if ((await isUnsafeVmid?.(vmid)) !== true) return picked

      unsafe.add(vmid)
    }
  }

  private async taskResult(running: RunningCreation, options: ApplyOptions): Promise<Result<TaskReport, Failure>> {
    const {creation, isAnswered, upid, vmid} = running
    const what = creation.describe(vmid)
    options.onStep?.({text: what})
    const ended = await new PoolGuard(this.pve, creation.writes, options).waitOk(upid, what, vmid)
    if (ended.isErr()) return err(withGuestDetails(ended.error, creation, vmid))
    if (isAnswered || creation.isOurs === undefined) return ended
    return (await creation.isOurs(vmid)).andThen((ours) =>
      ours ? ended : fail('vmid-conflict', `another client has taken VMID ${vmid}`),
    )
  }

  /** Starts the task again if another attempt can succeed, and otherwise returns the failure. */
  private async retry(
    {creation, races, vmid}: Pick<RunningCreation, 'creation' | 'races' | 'vmid'>,
    failed: Failure,
    options: ApplyOptions,
  ): Promise<Result<RunningCreation, Failure>> {
    if (creation.clonedContainer !== undefined && isDiskLock(failed)) {
      options.onStep?.({text: `waiting for another clone or disk change of ${guestLabel(creation.clonedContainer)}`})
      await this.clock.sleep(BUSY_POLL_MS * (0.5 + this.clock.random()), options.signal)
    } else if (isSourceLocked(creation, vmid, failed)) {
      // The VMID is not contested, so the next attempt uses it again.
      races.lockTimeouts = (races.lockTimeouts ?? 0) + 1
      if (races.lockTimeouts >= MAX_RACES) return err(failed)
    } else if (races.count < MAX_RACES && creation.vmid === undefined && isVmidRetired(failed)) {
      races.count++
      await this.vmids.skipRetired(vmid, creation.vmidsOn?.(creation.node))
    } else if (races.count < MAX_RACES && canRetry(creation, failed)) {
      races.lost.add(vmid)
      if (isNotStarted(failed) && failed.hint !== undefined) options.onWarning?.(failed.hint)

      await this.vmids.pause(++races.count, options)
    } else {
      return err(failed)
    }

    const late = checkDeadline(options, this.clock, creation.describe(vmid))
    return late === undefined ? this.start(creation, options, races) : err(late)
  }
}

function withGuestDetails(failed: Failure, {leavesRemains, name, node, writes}: CreationTask, vmid: number): Failure {
  const detailed = withDetails(failed, {vmid, name, node})
  // A restore reports its remains itself, and other tasks remove the guest if they fail.
  if (!hasFilledPool(failed) || leavesRemains || hasTaskEnded(failed)) return detailed

  const remove = homelab`proxmox ${commandTopic(writes.type)} delete ${vmid}`
  return {...detailed, hint: prose`${failed.hint}. Do not start ${name}. To delete it: ${remove}`}
}

function isSourceLocked(creation: CreationTask, vmid: number, failed: Failure): boolean {
  const source = creation.task(vmid).vmid
  return source !== vmid && source !== undefined && isLockTimeoutOf(failed, source)
}

function canRetry({leavesRemains, vmid}: CreationTask, failed: Failure): boolean {
  return isVmidTaken(failed)
    ? vmid === undefined
    : isLockTimeout(failed) && !(leavesRemains === true && failed.upid !== undefined)
}
