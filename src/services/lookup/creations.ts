import {err, ok, type Result, type ResultAsync} from 'neverthrow'
import type {ClusterResources} from '../../domain/cluster/resources.js'
import type {Failure} from '../../domain/failure.js'
import type {Guest, GuestType} from '../../domain/guest.js'
import {isCreationTask, mayBeCreating, mayHideName} from '../../domain/guest/creations.js'
import {pollDelay, type TaskSummary} from '../../domain/task/task.js'
import {until} from '../../domain/time/until.js'
import {pollingOptions, type WaitOptions} from '../operation/wait-options.js'
import {Service} from '../service.js'

const WHAT = 'a guest that is being created'

/**
 * Lists guests after the creations that are running. A new guest gets its name only with its first disk, and its pool
 * at the end. Its task continues even if its command was killed.
 */
export class RunningCreations extends Service {
  /**
   * Waits for the tasks that may be creating a wanted guest, and then returns the current guests. Tasks that start
   * meanwhile are not waited for, because a busy cluster always has some.
   * @param type undefined for both VMs and containers
   * @returns also fails with `timeout` or `interrupted`
   */
  guestsAfter(
    type: GuestType | undefined,
    isWanted: (guest: Guest) => boolean,
    options: WaitOptions,
  ): Promise<Result<ClusterResources, Failure>> {
    let awaited: ReadonlySet<string> | undefined

    const poll = () =>
      this.steps<ClusterResources | undefined>(async function* () {
        // The tasks are read before the guests, so a task that has ended has written everything.
        const running = yield* this.#running(type)
        const resources = yield* this.cluster.current({type})
        const known = (awaited ??= new Set(running.map(({upid}) => upid)))

        // The tasks of a node that has failed stay listed as running.
        const isLost = ({node}: TaskSummary) =>
          resources.nodes.some((member) => member.node === node && member.status === 'offline')
        const tasks = running.filter((task) => !isLost(task))

        const wanted = resources.guests.filter(isWanted)
        const pending =
          tasks.find((task) => wanted.some((guest) => mayBeCreating(task, guest))) ??
          tasks.find((task) => known.has(task.upid) && mayHideName(task, tasks, resources.guests))
        if (pending === undefined) return ok(resources)

        options.onStep?.({text: `waiting for ${WHAT}, in the task ${pending.upid}`})
        return ok(undefined)
      })

    return until<Result<ClusterResources, Failure>>(
      () =>
        poll().match(
          (resources) => resources && ok(resources),
          (failed) => err(failed),
        ),
      pollingOptions(options, this.clock, pollDelay, WHAT),
    )
  }

  #running(type: GuestType | undefined): ResultAsync<TaskSummary[], Failure> {
    return this.taskList.recent().map(async (tasks) => {
      const running = tasks.filter(({state}) => state === 'running')
      if (running.length === 0) return []

      const {login} = await this.pve.connection.session()
      return running.filter((task) => isCreationTask(task, type, login?.name))
    })
  }
}
