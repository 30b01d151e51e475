import {ok, ResultAsync, safeTry} from 'neverthrow'
import {NAMED} from '../../../domain/cluster/stalled.js'
import {volumesToDelete} from '../../../domain/device/deletion.js'
import {parseStorageId} from '../../../domain/device/disks.js'
import type {Failure} from '../../../domain/failure.js'
import type {Guest} from '../../../domain/guest.js'
import {createdAt} from '../../../domain/guest/origin.js'
import type {TaskSummary} from '../../../domain/task/task.js'
import {TaskRepository} from '../../../repositories/node/tasks.js'
import type {ClusterReader} from '../../../repositories/resource/reader.js'
import {NodeStorageRepository} from '../../../repositories/storage/node-storages.js'
import {Inventory} from '../../lookup/inventory.js'

type Config = Readonly<Record<string, unknown>>

/** Matches tasks that write no data to a guest. */
const HARMLESS = /^(?:(?:qm|vz)(?:clone|config|create|template)|resize|qmresize|qmmove|move_volume)$/
const MAX_TASKS = 2000
/** Allows for the difference between the clocks of the nodes, and for the time until a task starts. */
const TOLERANCE_MS = 60_000

/**
 * True if the task logs prove that a guest holds no data of its own: it was created empty or from a template, never started, and
 * has received no disk from elsewhere.
 * @param sinceMs a time just before its creation, by this machine's clock
 * @returns a failure if the tasks of a node cannot be read completely
 */
export function isUntouched(
  guest: Guest,
  config: Config,
  sinceMs: number,
  reader: ClusterReader,
): ResultAsync<boolean, Failure> {
  const {pve} = reader
  const agoMs = pve.clock.now() - sinceMs + TOLERANCE_MS
  const tasksOf = (node: string) =>
    reader
      .requireAudit(`/nodes/${node}`, ['Sys.Audit'])
      .andThen(() => pve.repository(TaskRepository).list(node, {since: {agoMs}, limit: MAX_TASKS}))
  return safeTry(async function* () {
    const {guests, nodes} = yield* pve.repository(Inventory).current({})
    const lists = yield* ResultAsync.combine(nodes.map(({node}) => tasksOf(node)))
    if (guest.status !== 'stopped' || lists.some((list) => list.length === MAX_TASKS)) return ok(false)

    const tasks = lists.flat()
    const own = sinceLastDeletion(tasks.filter(({id}) => id === String(guest.vmid)))
    // The ID of a task that reassigns a disk is `100-scsi1>105-scsi0`.
    const hasReceived = tasks.some(({id = ''}) => id.includes(`>${guest.vmid}-`))
    if (hasReceived || own.some(({type}) => !HARMLESS.test(type))) return ok(false)

    // A clone task has the VMID of its source, so it can only be recognized by its time.
    const createdMs = createdAt(config['description'], guest.vmid) ?? Number.NaN
    const sources = tasks
      .filter(
        ({startedAt, type}) => type.endsWith('clone') && Math.abs(Date.parse(startedAt) - createdMs) < TOLERANCE_MS,
      )
      .map(({id}) => guests.find(({vmid}) => String(vmid) === id))
    const isFromTemplate = sources.length > 0 && sources.every((source) => source?.template === true)
    if (!isFromTemplate && !own.some(({type}) => type.endsWith('create'))) return ok(false)

    // A volume that is older than the guest was attached to it. Some storages, such as ZFS, do not report the age.
    const earliestMs = pve.serverClock.now() - agoMs
    for (const {volume} of volumesToDelete(guest, config)) {
      const filter = {vmid: guest.vmid}
      const volumes = yield* pve
        .repository(NodeStorageRepository)
        .volumes(guest.node, parseStorageId(volume) ?? '', filter, NAMED)
      if (Date.parse(volumes.find((found) => found.volume === volume)?.createdAt ?? '') < earliestMs) return ok(false)
    }

    return ok(true)
  })
}

/** Omits the tasks of former guests with the same VMID. */
function sinceLastDeletion(tasks: readonly TaskSummary[]): TaskSummary[] {
  const deletions = tasks.filter(({state, type}) => type.endsWith('destroy') && state === 'ok')
  const deletedMs = Math.max(0, ...deletions.map(({startedAt}) => Date.parse(startedAt)))
  return tasks.filter((task) => !deletions.includes(task) && Date.parse(task.startedAt) >= deletedMs)
}
