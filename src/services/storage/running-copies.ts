import {ownerOf} from '../../domain/device/deletion.js'
import {RESTORE_TASKS} from '../../domain/restore-test/test-guest.js'
import {homelab, prose, type Prose} from '../../domain/text/advice.js'
import {NodeStorageRepository} from '../../repositories/storage/node-storages.js'
import {Service} from '../service.js'

const LOCAL_COPIES: ReadonlySet<string> = new Set(['move_volume', 'qmclone', 'qmmove', 'vzclone'])
const MIGRATIONS: ReadonlySet<string> = new Set(['qmigrate', 'vzmigrate'])

/** How to count the tasks whose target and size the task list does not show. */
interface Unsized {
  /** The size that is assumed for each. */
  readonly bytes: number
  /** The other nodes, because a migration runs on the node that it leaves. */
  readonly senders: readonly string[]
}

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
   * Finds the restores into a storage.
   * @param nodes the nodes that write to it
   * @param unsized set to count clones, moves and migrations too
   */
  async into(storage: string, nodes: readonly string[], ownUpid?: string, unsized?: Unsized): Promise<Rival[]> {
    const asked = [...nodes, ...(unsized?.senders ?? [])]
    const lists = await Promise.all(asked.map((node) => this.taskList.list(node, {source: 'active'}).unwrapOr([])))
    const rivals: Rival[] = []
    for (const {node, type, upid, vmid} of lists.flat()) {
      if (vmid === undefined || upid === ownUpid) continue

      const isLocal = nodes.includes(node)
      if (unsized && (isLocal ? LOCAL_COPIES : MIGRATIONS).has(type)) rivals.push({upid, bytes: unsized.bytes})
      if (!isLocal || !Object.values<string>(RESTORE_TASKS).includes(type)) continue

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
