import {err, errAsync, ok, okAsync, ResultAsync} from 'neverthrow'
import {hasOnNode} from '../../domain/access/privileges.js'
import type {FailureDetails} from '../../domain/failure-details.js'
import {failure, type Failure} from '../../domain/failure.js'
import {guestLabel, type Guest} from '../../domain/guest.js'
import {guestCommand} from '../../domain/guest/native-command.js'
import {canHoldLock, lockMeaning} from '../../domain/task/locks.js'
import type {TaskSummary} from '../../domain/task/task.js'
import {homelab, prose, runOn, type Prose} from '../../domain/text/advice.js'
import {AccessRepository} from '../../repositories/access/access.js'
import {isRootOnly} from '../../repositories/failure.js'
import {ConfigRepository} from '../../repositories/guest/config.js'
import {followingMigration} from '../lookup/follow-guest.js'
import {guestChange, type GuestChange} from '../lookup/guests.js'
import {type Plan, makePlan} from '../operation/plan.js'
import {Service} from '../service.js'

/** Result of unlocking a guest; `lock` is the removed lock. */
export interface UnlockChange extends GuestChange {
  readonly lock?: string
}

export interface UnlockPreview {
  readonly lock?: string
  readonly meaning?: string
  /** Why the lock cannot be removed. */
  readonly refused?: {readonly code: string; readonly message: string; readonly hint?: Prose}
}

/** Removes locks that interrupted tasks have left behind. */
export class UnlockService extends Service {
  /**
   * Plans to unlock a guest. Refused while the task that has set the lock is running. Over the API only root@pam with its
   * password may unlock guests, and only VMs; otherwise the failure contains the command for the node.
   * Fails with `refused` if another lock replaces this one meanwhile, and with the failures of API requests.
   */
  plan(listed: Guest): ResultAsync<Plan<UnlockPreview, UnlockChange>, Failure> {
    return this.steps(async function* () {
      const {guest, lock} = yield* this.#readLock(listed)
      if (lock === undefined) return ok(alreadyUnlocked(guest))

      const running = yield* this.#possibleHolders(guest, lock)
      if (running.length === 0) {
        // The task may have removed its lock and ended since the lock was read.
        const current = yield* this.#readLock(guest)
        if (current.lock === undefined) return ok(alreadyUnlocked(current.guest))
        if (current.lock !== lock) return err(lockChanged(guest, lock, current.lock))
      }

      const {node, status, type, vmid} = guest
      const permissions = yield* this.pve.repository(AccessRepository).permissions()
      const seesAll = hasOnNode(permissions, node, 'Sys.Audit')
      const obstacle = this.#obstacle(guest, lock, running, seesAll)
      const preview = {lock, meaning: lockMeaning(lock)}
      if (obstacle !== undefined) {
        const {hint, kind, message} = obstacle
        const refused = {code: kind, message, ...(hint !== undefined && {hint})}
        return ok(makePlan({preview: {...preview, refused}, changes: false, apply: () => errAsync(obstacle)}))
      }

      return ok(
        makePlan({
          preview,
          commands: [{node, command: guestCommand(type, 'unlock', [vmid])}],
          apply: () =>
            this.pve
              .repository(ConfigRepository)
              // Needs a ticket of root@pam; containers have no such request.
              .change(guest, `unlock ${guestLabel(guest)}`, {delete: 'lock', skiplock: true}, {inTask: false})
              .map(() => ({...guestChange(guest, status, true), lock}))
              .mapErr((failed) => (isRootOnly(failed) ? needsNodeShell(guest, lock, 'permission', seesAll) : failed)),
        }),
      )
    })
  }

  #readLock(listed: Guest): ResultAsync<{guest: Guest; lock: string | undefined}, Failure> {
    return followingMigration(this.cluster, listed, (guest) =>
      this.guests.config(guest).map(({lock}) => ({guest, lock: lock === undefined ? undefined : String(lock)})),
    )
  }

  /** Returns the UPIDs of the running tasks that may have set the lock. */
  #possibleHolders({node, vmid}: Guest, lock: string): ResultAsync<string[], Failure> {
    return this.steps(async function* () {
      const local = yield* this.taskList.list(node, {source: 'active'})
      // A migration runs on the source node, and ends after the guest has moved (docs/proxmox/tasks.md, "Guest locks").
      const remote = lock === 'migrate' ? yield* this.#migrationsOfOtherNodes(node) : []
      const holders = [...local, ...remote].filter((task) => task.state === 'running' && canHoldLock(task, vmid, lock))
      return ok(holders.map(({upid}) => upid))
    })
  }

  /** Leaves out offline nodes, whose tasks stay listed as running. */
  #migrationsOfOtherNodes(ownNode: string): ResultAsync<TaskSummary[], Failure> {
    return ResultAsync.combine([this.taskList.recent(), this.cluster.resources('node')] as const).map(
      ([tasks, {nodes}]) => {
        const others = nodes.filter(({node, status}) => node !== ownNode && status !== 'offline').map(({node}) => node)
        return tasks.filter(({node, type}) => others.includes(node) && (type === 'qmigrate' || type === 'vzmigrate'))
      },
    )
  }

  #obstacle(guest: Guest, lock: string, upids: readonly string[], seesAll: boolean): Failure | undefined {
    const [upid] = upids
    const label = guestLabel(guest)
    const details: FailureDetails = {reason: 'guest-locked', lock, vmid: guest.vmid, node: guest.node}
    if (upid !== undefined) {
      return failure('refused', `${label} is locked (${lock}) by a running task`, {
        hint: prose`To wait for the task: ${homelab`proxmox task wait ${upid}`}; to stop it: ${homelab`proxmox task stop ${upid}`}`,
        upid,
        details,
      })
    }

    if (lock === 'suspended') {
      return failure('refused', `${label} is locked (${lock}): ${lockMeaning(lock)}`, {
        hint: homelab`proxmox vm resume ${guest.vmid}`,
        details,
      })
    }

    return guest.type === 'lxc' ? needsNodeShell(guest, lock, 'not-supported', seesAll) : undefined
  }
}

function alreadyUnlocked(guest: Guest): Plan<UnlockPreview, UnlockChange> {
  return makePlan({preview: {}, changes: false, apply: () => okAsync(guestChange(guest, guest.status, false))})
}

function lockChanged(guest: Guest, before: string, lock: string): Failure {
  return failure('refused', `the lock of ${guestLabel(guest)} has just changed from ${before} to ${lock}`, {
    hint: prose`To see the running tasks: ${homelab`proxmox task list --running`}`,
    details: {reason: 'guest-locked', lock, vmid: guest.vmid, node: guest.node},
  })
}

function needsNodeShell(guest: Guest, lock: string, kind: 'not-supported' | 'permission', seesAll: boolean): Failure {
  const tasks = seesAll ? 'No task is running' : 'None of your tasks is running (other tasks are not visible to you)'
  const who =
    kind === 'permission' ? 'only root@pam with a password can unlock it' : 'the API cannot unlock a container'
  return failure(kind, `${guestLabel(guest)} is locked (${lock}): ${lockMeaning(lock)}. ${tasks}, but ${who}`, {
    hint: prose`To unlock it${seesAll ? '' : ' once no task is running'}, on node ${guest.node}: ${runOn('node', guest.node)`${guest.type === 'qemu' ? 'qm' : 'pct'} unlock ${guest.vmid}`}`,
    details: {reason: 'guest-locked', lock, vmid: guest.vmid, node: guest.node},
  })
}
