import {ok, type Result} from 'neverthrow'
import type {Failure} from '../../../domain/failure.js'
import {pollDelay} from '../../../domain/task/task.js'
import {until} from '../../../domain/time/until.js'
import {TaskRepository} from '../../../repositories/node/tasks.js'
import type {Pve} from '../../../repositories/pve.js'
import {Inventory} from '../../lookup/inventory.js'
import {pollingOptions, type WaitOptions} from '../../operation/wait-options.js'

/** Matches the types of tasks that `apply` starts for guests. */
const GUEST_TASKS =
  /^(?:(?:qm|vz)(?:clone|config|create|destroy|move|reboot|shutdown|start|stop|template)|download|imgcopy|imgdel|move_volume|resize)$/

/**
 * Waits for the tasks that an interrupted run with this login may have left running. A guest has no name until its
 * creation task ends, so an earlier plan would create it a second time.
 * Fails with `timeout` or `interrupted`. Does not wait if the tasks cannot be listed.
 */
export async function awaitGuestTasks(pve: Pve, options: WaitOptions): Promise<Result<void, Failure>> {
  const what = 'the tasks of an earlier command'
  const poll = async () => {
    const tasks = (await pve.repository(TaskRepository).recent()).unwrapOr([])
    const {login} = await pve.connection.session()
    const running = tasks.filter(
      ({state, type, upid}) => state === 'running' && GUEST_TASKS.test(type) && upid.endsWith(`:${login?.name}:`),
    )
    if (running.length === 0) return ok(undefined)

    // The tasks of a node that has failed stay listed as running.
    const resources = await pve.repository(Inventory).resources('node')
    const online = resources.map(({nodes}) => nodes.filter(({status}) => status === 'online')).unwrapOr([])
    const task = running.find((other) => online.some(({node}) => node === other.node))
    if (task === undefined) return ok(undefined)

    options.onStep?.({text: `waiting for the task ${task.type} on ${task.node}`})
    return undefined
  }

  return until<Result<void, Failure>>(poll, pollingOptions(options, pve.clock, pollDelay, what))
}
