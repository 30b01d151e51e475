import {err, ok, type Result} from 'neverthrow'
import type {ClusterResources} from '../../domain/cluster/resources.js'
import type {Failure} from '../../domain/failure.js'
import {pollDelay, type TaskSummary} from '../../domain/task/task.js'
import {until} from '../../domain/time/until.js'
import {TaskRepository} from '../../repositories/node/tasks.js'
import type {Pve} from '../../repositories/pve.js'
import {Inventory} from '../lookup/inventory.js'
import {pollingOptions, type WaitOptions} from '../operation/wait-options.js'

interface WantedGuest {
  readonly name: string
  readonly vmid?: number | undefined
}

/**
 * Waits for the restore tasks that may produce the guest. Until its task ends, a restored guest has no name, and a VM
 * may not even have a lock (docs/proxmox/backups.md). Fails with `timeout`, `interrupted`, or like a request.
 */
export function awaitRestores(pve: Pve, wanted: WantedGuest, options: WaitOptions): Promise<Result<void, Failure>> {
  const what = `a running restore that may create ${wanted.name}`
  const poll = async (): Promise<Result<void, Failure> | undefined> => {
    const tasks = await pve.repository(TaskRepository).recent()
    if (tasks.isErr()) return err(tasks.error)

    const restores = tasks.value.filter(({state, type}) => state === 'running' && /^(?:qm|vz)restore$/.test(type))
    if (restores.length === 0) return ok()

    const resources = await pve.repository(Inventory).current({})
    if (resources.isErr()) return err(resources.error)

    const task = restores.find((restore) => mayProduce(restore, wanted, resources.value))
    if (task === undefined) return ok()

    options.onStep?.({text: `waiting for ${what} (VMID ${task.vmid})`})
    return undefined
  }

  return until(poll, pollingOptions(options, pve.clock, pollDelay, what))
}

function mayProduce(task: TaskSummary, wanted: WantedGuest, {guests, nodes}: ClusterResources): boolean {
  // The tasks of a node that has failed stay listed as running.
  if (nodes.some(({node, status}) => node === task.node && status === 'offline')) return false

  const expectedVmid = guests.find(({name}) => name === wanted.name)?.vmid ?? wanted.vmid
  if (expectedVmid !== undefined) return task.vmid === expectedVmid

  const listedName = guests.find(({vmid}) => vmid === task.vmid)?.name
  // Proxmox VE lists a container without a hostname under a placeholder.
  return listedName === undefined || listedName === `CT${task.vmid}`
}
