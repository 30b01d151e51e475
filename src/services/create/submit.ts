import {err, ok, type Result, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../domain/failure.js'
import {withOrigin, type Unfinished} from '../../domain/guest-config/origin.js'
import {guestLabel, type Guest, type GuestType} from '../../domain/guest.js'
import {placeGuest, type GuestRequirements} from '../../domain/placement/new-guest.js'
import {isDiskLock, isLockTimeout, isNotStarted, isVmidRetired, isVmidTaken} from '../../repositories/failure.js'
import {NewGuestRepository} from '../../repositories/guest/guests.js'
import {chooseNode} from '../lookup/node.js'
import {startTask, type ExpectedTask} from '../operation/repeat.js'
import {checkDeadline} from '../operation/wait-options.js'
import {Service} from '../service.js'
import {TaskService} from '../task/tasks.js'
import {VmidPicker} from './free-vmid.js'
import {placementReport, type PlacementReport} from './report.js'

import type {ClusterResources} from '../../domain/cluster/resources.js'
import type {GuestOptions} from '../../domain/guest-config/options.js'
import type {TaskReport} from '../../domain/task/task.js'
import type {ApplyOptions} from '../operation/plan.js'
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
}

/** A new guest with all its options but the VMID. */
export interface NewGuestRequest extends NewGuestOptions {
  readonly type: GuestType
  readonly parameters: GuestOptions
  /** Marks the guest as unfinished, because further steps follow. */
  readonly unfinished?: Unfinished | undefined
  readonly handover?: Handover | undefined
  /** Type of the task, if it is not `qmcreate` or `vzcreate`. */
  readonly taskType?: string
  /** True if a failed task does not remove the guest. Then there is no retry, because it would create a second one. */
  readonly leavesRemains?: true
}

/** A request that creates a guest, from any source. */
export interface Submission extends NewGuestOptions {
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

/** Requirements of a guest that needs a node. */
export interface PlacementRequest extends Omit<GuestRequirements, 'refused'> {
  readonly name: string
  /** Undefined for the best node. */
  readonly node?: string
}

/** The chosen node of a guest. Nothing has been sent yet. */
export interface GuestPlace {
  readonly node: string
  readonly placement: PlacementReport
}

export interface SubmittedGuest {
  readonly vmid: number
  /** Contains only the UPID if the command did not wait. */
  readonly task: TaskReport
}

/** Creates guests, and retries with another VMID if necessary. */
export class NewGuestService extends Service {
  private readonly vmids = this.pve.service(VmidPicker)
  private readonly creations = this.pve.repository(NewGuestRepository)
  private readonly tasks = this.pve.service(TaskService)

  /** @param refused excluded nodes, with the reason */
  place(
    request: PlacementRequest,
    resources: ClusterResources,
    refused: ReadonlyMap<string, string> = new Map(),
  ): Result<GuestPlace, Failure> {
    const {name, node} = request
    const placement = placeGuest({...request, refused}, resources)
    return chooseNode(placement, node, name, resources).map(({candidate}) => ({
      node: candidate.node,
      placement: placementReport(node !== undefined, placement, candidate),
    }))
  }

  /** Makes a guest that is not a clone. */
  create(request: NewGuestRequest, node: string, options: ApplyOptions): Promise<Result<SubmittedGuest, Failure>> {
    const {name, parameters, taskType, type} = request
    return this.submit(
      {
        ...request,
        node,
        describe: (vmid) => `creation of ${guestLabel({type, vmid, name})}`,
        send: (vmid) => this.creations.create(type, node, vmid, name, this.marked(vmid, request)),
        task: (vmid) => ({node, vmid, type: taskType ?? (type === 'qemu' ? 'qmcreate' : 'vzcreate')}),
        isOurs: (vmid) =>
          this.guests
            .config({type, vmid, node})
            .map(
              (config) =>
                config[type === 'qemu' ? 'name' : 'hostname'] === name &&
                (parameters['smbios1'] === undefined || config['smbios1'] === parameters['smbios1']),
            ),
      },
      options,
    )
  }

  /** Adds the creation time to the notes. A restored guest keeps the notes of its backup. */
  private marked(vmid: number, {handover, parameters, taskType, unfinished}: NewGuestRequest): GuestOptions {
    if (taskType !== undefined) return parameters
    const origin = {createdMs: this.pve.serverClock.now(), unfinished, ...handover}
    return {...parameters, description: withOrigin(parameters['description'], vmid, origin)}
  }

  /**
   * Sends the creation request, and picks another VMID if a different client takes this one first. VMIDs cannot be
   * reserved, and the conflict may only show in the task.
   */
  async submit(guest: Submission, options: ApplyOptions): Promise<Result<SubmittedGuest, Failure>> {
    const lost = new Set<number>()
    for (let races = 0; ;) {
      const known = guest.vmid ?? (races === 0 ? guest.firstVmid : undefined)
      const vmid = known === undefined ? await this.vmids.pick(lost, guest.vmidsOn?.(guest.node)) : ok(known)
      if (vmid.isErr()) return err(vmid.error)
      const made = await this.attempt(guest, vmid.value, options)
      if (made.isOk()) return ok({vmid: vmid.value, task: made.value})
      const failed = made.error
      if (guest.clonedContainer !== undefined && isDiskLock(failed)) {
        options.onStep?.({text: `waiting for another clone or disk change of ${guestLabel(guest.clonedContainer)}`})
        await this.clock.sleep(BUSY_POLL_MS * (0.5 + this.clock.random()), options.signal)
      } else if (races < MAX_RACES && guest.vmid === undefined && isVmidRetired(failed)) {
        races++
        await this.vmids.skipRetired(vmid.value, guest.vmidsOn?.(guest.node))
      } else if (races < MAX_RACES && canRetry(guest, failed)) {
        lost.add(vmid.value)
        if (isNotStarted(failed) && failed.hint !== undefined) options.onWarning?.(failed.hint)
        await this.vmids.pause(++races, options)
      } else return err(failed)
      const late = checkDeadline(options, this.clock, guest.describe(vmid.value))
      if (late !== undefined) return err(late)
    }
  }

  private async attempt(guest: Submission, vmid: number, options: ApplyOptions): Promise<Result<TaskReport, Failure>> {
    const {name, node} = guest
    const about = (failed: Failure): Failure => ({...failed, details: {...failed.details, vmid, name, node}})
    let isAnswered = false
    const send = () =>
      guest.send(vmid).map((upid) => {
        isAnswered = true
        return upid
      })
    // A VMID can be taken only once, so repeating the request is harmless.
    const sent = await startTask(this.pve, guest.task(vmid), send, options)
    if (sent.isErr()) return err(about(sent.error))
    const upid = sent.value
    if (options.detach === true) return ok({upid, outcome: 'ok', exitStatus: '', durationSeconds: 0})
    const what = guest.describe(vmid)
    options.onStep?.({text: what})
    const ended = await this.tasks.waitOk(upid, what, options)
    if (ended.isErr()) return err(about(ended.error))
    if (isAnswered || guest.isOurs === undefined) return ended
    return (await guest.isOurs(vmid)).andThen((ours) =>
      ours ? ended : fail('vmid-conflict', `another client has taken VMID ${vmid}`),
    )
  }
}

function canRetry({leavesRemains, vmid}: Submission, failed: Failure): boolean {
  return isVmidTaken(failed)
    ? vmid === undefined
    : isLockTimeout(failed) && !(leavesRemains === true && failed.upid !== undefined)
}
