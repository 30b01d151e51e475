import type {ResultAsync} from 'neverthrow'
import type {Failure} from '../../domain/failure.js'
import {findHandedWork, type HandedWork} from '../../domain/task/hand-off.js'
import {readUpid} from '../../domain/task/upid.js'
import {TaskRepository} from '../../repositories/node/tasks.js'
import type {Pve} from '../../repositories/pve.js'

/** Lists start with the newest task, so a usual limit would cut off the ones that follow an old task. */
const ALL_TASKS = 1_000_000

/**
 * Looks up the work that a finished task has handed on. Fails if the tasks of its own node cannot be listed.
 * @param otherNodes the nodes to which the work may have moved; those that do not respond are skipped
 */
export function readHandedWork(
  pve: Pve,
  upid: string,
  otherNodes: readonly string[] = [],
): ResultAsync<HandedWork, Failure> {
  return readUpid(upid).asyncAndThen((request) => {
    const filter = {vmid: Number(request.id), since: {at: request.startTime}, limit: ALL_TASKS}
    const listOn = (node: string) => pve.repository(TaskRepository).list(node, filter)
    const elsewhere = otherNodes.filter((node) => node !== request.node).map((node) => listOn(node).unwrapOr([]))
    return listOn(request.node).map(async (own) =>
      findHandedWork(request, [own, ...(await Promise.all(elsewhere))].flat()),
    )
  })
}
