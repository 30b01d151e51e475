import {ownerOf} from '../../domain/device/deletion.js'
import {RESTORE_TASKS} from '../../domain/restore-test/test-guest.js'
import {homelab, prose, type Prose} from '../../domain/text/advice.js'
import {NodeStorageRepository} from '../../repositories/storage/node-storages.js'
import {Service} from '../service.js'

/** The restores that are writing to a storage. Its free space does not show the data that they have yet to write. */
export interface Rivals {
  /** The task of one of them. */
  readonly upid: string
  /** The full size of their disks on that storage. */
  readonly bytes: number
}

export function waitForRivals({upid}: Rivals): Prose {
  return prose`Try again when the other restore has ended: ${homelab`proxmox task wait ${upid}`}`
}

/** Finds the restores that compete for a thin storage, including those of other clients. */
export class RunningRestores extends Service {
  /**
   * @param nodes the nodes that write to this storage
   * @returns undefined if the login sees none
   */
  async into(storage: string, nodes: readonly string[], ownUpid?: string): Promise<Rivals | undefined> {
    const lists = await Promise.all(nodes.map((node) => this.taskList.list(node, {source: 'active'}).unwrapOr([])))
    const types = Object.values<string>(RESTORE_TASKS)
    let rivals: Rivals | undefined
    for (const {node, type, upid, vmid} of lists.flat()) {
      if (vmid === undefined || upid === ownUpid || !types.includes(type)) continue

      // A restore allocates its volumes before it writes any data.
      const listed = await this.pve.repository(NodeStorageRepository).volumes(node, storage, {vmid}).unwrapOr([])
      for (const {sizeBytes} of listed.filter(({volume}) => ownerOf(volume) === vmid)) {
        // A container volume without a limit has the size 0.
        rivals = {upid, bytes: (rivals?.bytes ?? 0) + (sizeBytes || Infinity)}
      }
    }

    return rivals
  }
}
