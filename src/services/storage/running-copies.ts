import {ownerOf} from '../../domain/device/deletion.js'
import {RESTORE_TASKS} from '../../domain/restore-test/test-guest.js'
import {homelab, prose, type Prose} from '../../domain/text/advice.js'
import {NodeStorageRepository} from '../../repositories/storage/node-storages.js'
import {Service} from '../service.js'

/** These tasks carry the VMID of their source, so neither their target nor their size can be read. */
const UNSIZED_TASKS: ReadonlySet<string> = new Set(['move_volume', 'qmclone', 'qmmove', 'vzclone'])

/** A task that is writing to a storage. The free space does not show the data that it has yet to write. */
export interface Rival {
  readonly upid: string
  /** The full size of its disks on that storage. */
  readonly bytes: number
}

export function waitForRival({upid}: Rival): Prose {
  return prose`Try again when the other task has ended: ${homelab`proxmox task wait ${upid}`}`
}

/** Finds the tasks that compete for a thin storage, including those of other clients. */
export class RunningCopies extends Service {
  /**
   * @param nodes the nodes that write to this storage
   * @param unsizedBytes what each clone and move counts. Without it, only restores are found
   */
  async into(storage: string, nodes: readonly string[], ownUpid?: string, unsizedBytes?: number): Promise<Rival[]> {
    const lists = await Promise.all(nodes.map((node) => this.taskList.list(node, {source: 'active'}).unwrapOr([])))
    const rivals: Rival[] = []
    for (const {node, type, upid, vmid} of lists.flat()) {
      if (vmid === undefined || upid === ownUpid) continue
      if (unsizedBytes !== undefined && UNSIZED_TASKS.has(type)) rivals.push({upid, bytes: unsizedBytes})
      if (!Object.values<string>(RESTORE_TASKS).includes(type)) continue

      // A restore allocates its volumes before it writes any data.
      const listed = await this.pve.repository(NodeStorageRepository).volumes(node, storage, {vmid}).unwrapOr([])
      const owned = listed.filter(({volume}) => ownerOf(volume) === vmid)
      // A container volume without a limit has the size 0.
      const bytes = owned.reduce((sum, {sizeBytes}) => sum + (sizeBytes || Infinity), 0)
      if (bytes > 0) rivals.push({upid, bytes})
    }

    return rivals
  }
}
