import {err, ok, type Result} from 'neverthrow'
import type {ClusterResources} from '../../domain/cluster/resources.js'
import {fail, EXIT_CODES, failure, type Failure} from '../../domain/failure.js'
import {guestLabel, type Guest, type GuestRef} from '../../domain/guest.js'
import {nodeNotFound} from '../../domain/node/node.js'
import {homelab, prose} from '../../domain/text/advice.js'
import {checkDeadline, type WaitOptions} from '../operation/wait-options.js'
import {Service} from '../service.js'

const POLL_MS = 2000
const MOVING: ReadonlySet<string> = new Set(['migrate', 'relocate'])
const BUSY: ReadonlySet<string> = new Set([
  'hamigrate',
  'hastart',
  'hastop',
  'qmigrate',
  'qmshutdown',
  'qmstart',
  'vzmigrate',
  'vzshutdown',
  'vzstart',
])
/** Client-side failures. They say nothing about the guest, so the guest is not checked after them. */
const CLIENT_FAILURES: ReadonlySet<Failure['kind']> = new Set([
  'authentication',
  'certificate-changed',
  'certificate-untrusted',
  'interrupted',
  'permission',
  'terminated',
  'timeout',
])

/** The outcome of a failed step, after checking the state of the guest. */
interface ClassifiedFailure {
  readonly failure: Failure
  /** The guest's current node, if the guest is known to be fine. */
  readonly node?: string
}

/** Watches the cluster while guests are moved: its quorum, changes in progress, and what failures mean. */
export class DrainWatch extends Service {
  /** Checks that guests can migrate from or to a node. */
  async ready(node: string): Promise<Result<void, Failure>> {
    const status = await this.cluster.status()
    return status.andThen(({cluster, members}) => {
      const member = members.find((nodeEntry) => nodeEntry.node === node)
      if (member === undefined) return err(nodeNotFound(node, members))
      if (cluster === undefined || members.length < 2) {
        return fail('refused', `cannot move guests: ${node} is the only node`, {
          hint: prose`Shut them down instead: ${homelab`proxmox vm shutdown --all`}, ${homelab`proxmox lxc shutdown --all`}`,
          details: {node},
        })
      }

      if (!cluster.quorate) return err(noQuorum())
      return member.online
        ? ok(undefined)
        : fail('node-offline', `cannot move guests: node ${node} is offline`, {
            hint: prose`See: ${homelab`proxmox cluster status`}`,
            details: {node},
          })
    })
  }

  async quorum(): Promise<Result<void, Failure>> {
    const status = await this.cluster.status()
    return status.andThen(({cluster}) => (cluster?.quorate === false ? err(noQuorum()) : ok(undefined)))
  }

  /** Waits until none of these guests is being moved, started or shut down; returns the state of the cluster. */
  async settled(vmids: ReadonlySet<number>, waitOptions: WaitOptions): Promise<Result<ClusterResources, Failure>> {
    for (;;) {
      const resourcesRead = await this.cluster.resources()
      if (resourcesRead.isErr()) return err(resourcesRead.error)

      const tasks = vmids.size === 0 ? ok([]) : await this.taskList.recent()
      if (tasks.isErr()) return err(tasks.error)

      // The tasks of a dead node stay in the list as running.
      const online = new Set(resourcesRead.value.nodes.filter(({status}) => status === 'online').map(({node}) => node))
      const task = tasks.value.find(
        ({id, node, state, type}) => state === 'running' && online.has(node) && BUSY.has(type) && vmids.has(Number(id)),
      )
      const moving = resourcesRead.value.guests.find(
        (guest) => vmids.has(guest.vmid) && (isMoving(guest) || Number(task?.id) === guest.vmid),
      )
      if (moving === undefined) return ok(resourcesRead.value)
      if (!online.has(moving.node)) return err(lost(moving, `its node ${moving.node} is offline`))

      const what = `${guestLabel(moving)}, which is already being moved, started or shut down`
      waitOptions.onStep?.({text: `waiting for ${what}`})
      const waitFailure = checkDeadline(waitOptions, this.clock, what, task?.upid)
      if (waitFailure !== undefined) return err(waitFailure)

      await this.clock.sleep(waitOptions.pollIntervalMs ?? POLL_MS, waitOptions.signal)
    }
  }

  /**
   * Checks the guest after a failure: `refused` (or the original refusal) if the guest is fine, `no-quorum` if quorum is lost, else `outcome-unknown`.
   * @param ran whether it should be running
   */
  async classifyFailure(failed: Failure, who: GuestRef, ran: boolean): Promise<ClassifiedFailure> {
    if (CLIENT_FAILURES.has(failed.kind)) return {failure: failed}

    const quorum = await this.quorum()
    const found = await this.cluster.resources()
    if (quorum.isErr() && quorum.error.kind === 'no-quorum') {
      return {
        failure: {...quorum.error, message: `${quorum.error.message}; ${failed.message}`, ...taskOf(failed)},
      }
    }

    if (found.isErr()) return unknown(failed, `and its location is unknown: ${found.error.message}`)

    const guest = found.value.guests.find(({vmid}) => vmid === who.vmid)
    if (guest === undefined) return unknown(failed, 'and it is missing from the list of guests')

    const node = found.value.nodes.find((nodeEntry) => nodeEntry.node === guest.node)
    if (node?.status !== 'online') {
      return unknown(
        failed,
        `and its node ${guest.node} ${node?.status === 'offline' ? 'is offline' : 'does not respond'}`,
      )
    }

    if (guest.lock !== undefined && failed.kind !== 'locked') return unknown(failed, `and it is locked (${guest.lock})`)

    const status = await this.guests.status(guest)
    if (status.isErr()) return unknown(failed, `and its status is unknown: ${status.error.message}`)
    if (ran && status.value === 'stopped') return unknown(failed, `and it is stopped on ${guest.node}`)

    const judged: Failure =
      EXIT_CODES[failed.kind] === EXIT_CODES.refused
        ? failed
        : {...failed, kind: 'refused', message: `${failed.message}; it is ${status.value} on ${guest.node}`}
    return {failure: judged, node: guest.node}
  }
}

export function isMoving({haState, lock}: Guest): boolean {
  return lock === 'migrate' || MOVING.has(haState ?? '')
}

function noQuorum(): Failure {
  return failure('no-quorum', 'cannot move guests: the cluster has no quorum', {
    hint: prose`See which nodes are missing: ${homelab`proxmox cluster status`}`,
  })
}

function lost(guest: Guest, why: string): Failure {
  return failure('outcome-unknown', `${guestLabel(guest)} was being moved, and ${why}`, {
    details: {vmid: guest.vmid, node: guest.node},
  })
}

function unknown(failed: Failure, why: string): ClassifiedFailure {
  return {failure: {...failed, kind: 'outcome-unknown', message: `${failed.message}, ${why}`}}
}

function taskOf({taskLog, upid}: Failure): Pick<Failure, 'taskLog' | 'upid'> {
  return {...(upid !== undefined && {upid}), ...(taskLog !== undefined && {taskLog})}
}
