import {ClusterRepository} from '../../repositories/cluster/cluster.js'
import {TaskRepository} from '../../repositories/node/tasks.js'
import type {Pve} from '../../repositories/pve.js'
import type {Sample} from './state.js'

/** Reads the resources and recent tasks. Returns the error message if the resources cannot be read. */
export async function readSample(pve: Pve): Promise<Sample | string> {
  const [resources, tasks] = await Promise.all([
    pve.repository(ClusterRepository).resources(),
    pve.repository(TaskRepository).recent(),
  ])
  if (resources.isErr()) return resources.error.message
  return {atMs: pve.clock.now(), resources: resources.value, tasks: tasks.unwrapOr([])}
}
