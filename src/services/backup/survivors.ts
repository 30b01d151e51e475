import {leftOutVolumes, type StoredVolume} from '../../domain/backup/volume-fates.js'
import type {ClusterResources} from '../../domain/cluster/resources.js'
import {parseStorageId} from '../../domain/device/disks.js'
import {hasReason, isOutcomeUnknown} from '../../domain/failure.js'
import {guestLabel, type Guest, type GuestType} from '../../domain/guest.js'
import {NodeStorageRepository} from '../../repositories/storage/node-storages.js'
import {mayUse, VolumeUseService} from '../guest/volume-use.js'
import {Service} from '../service.js'

/** A guest that is about to be restored. */
interface Wanted {
  readonly type: GuestType
  readonly vmid: number
  /** The configuration in its backup. */
  readonly values: Readonly<Record<string, string>>
}

/** A volume that a backup leaves out, and that is not known to be gone. */
export interface Survivor extends StoredVolume {
  /** The nodes on which it was found. Absent if it is on a shared storage, or was not found. */
  readonly nodes?: readonly string[]
}

/** Finds the volumes that have outlived their guest. It never fails: a volume that cannot be read gets an obstacle. */
export class SurvivorSearch extends Service {
  readonly #storages = this.pve.repository(NodeStorageRepository)
  readonly #volumeUse = this.pve.service(VolumeUseService)

  /**
   * Searches the online nodes for the volumes that a backup leaves out.
   * @param node the node of the restore, if it is known. An unreadable storage on another node then does not matter
   */
  async leftOut({type, values, vmid}: Wanted, resources: ClusterResources, node?: string): Promise<Survivor[]> {
    const online = resources.nodes.filter(({status}) => status !== 'offline').map((candidate) => candidate.node)
    const survivors: Survivor[] = []
    for (const {storage, volume} of leftOutVolumes(type, values)) {
      const isShared = resources.storages.some((state) => state.storage === storage && state.shared)
      const nodes: string[] = []
      const answers: (StoredVolume | undefined)[] = []
      for (const candidate of isShared && node !== undefined ? [node] : online) {
        const answer = await this.#read(candidate, vmid, volume)
        if (answer === 'found') nodes.push(candidate)
        else if (candidate === (node ?? candidate)) answers.push(answer)
      }

      const offline = resources.storages.find((state) => state.storage === storage && !online.includes(state.node))
      if (offline !== undefined && !isShared) {
        answers.push({volume, obstacle: `it may be on the offline node ${offline.node}`})
      }

      const unread = answers.find((answer) => answer?.obstacle !== undefined)
      if (nodes.length > 0) survivors.push(isShared ? {volume} : {volume, nodes})
      else if (unread !== undefined) survivors.push(unread)
      else if (answers.every((answer) => answer?.lacksStorage)) survivors.push({volume, lacksStorage: true})
    }

    return survivors
  }

  /**
   * Lists the volumes of a VMID on a node, and says why a left-out one must not be attached there.
   * @param known the left-out volumes that a list may hide
   */
  async on(node: string, wanted: Wanted, known: readonly Survivor[]): Promise<StoredVolume[]> {
    const {type, values, vmid} = wanted
    const {volumes} = await this.#volumeUse.ownedBy({node, vmid})
    const listed = volumes.filter(({volume}) => !known.some((survivor) => survivor.volume === volume))
    const leftOut = new Set(leftOutVolumes(type, values).map(({volume}) => volume))

    const stored: StoredVolume[] = []
    for (const survivor of known.concat(listed)) {
      const {lacksStorage, nodes, obstacle, volume} = survivor
      if (lacksStorage || obstacle !== undefined || !leftOut.has(volume)) stored.push(survivor)
      else if (nodes?.includes(node) === false) stored.push({volume, obstacle: `it is on node ${nodes.join(', ')}`})
      else stored.push(await this.#checkUsers({node, type, vmid}, volume))
    }

    return stored
  }

  /** Returns undefined if the storage is readable, and lacks the volume. */
  async #read(node: string, vmid: number, volume: string): Promise<'found' | StoredVolume | undefined> {
    const storage = parseStorageId(volume) ?? ''
    const listed = await this.#storages.volumes(node, storage, {vmid})
    if (listed.isErr()) {
      const isGone = hasReason(listed.error, ['storage-not-on-node', 'storage-unknown'])
      return isGone ? {volume, lacksStorage: true} : {volume, obstacle: listed.error.message}
    }

    if (listed.value.some((entry) => entry.volume === volume)) return 'found'

    // The list is silently empty for some logins and storages. Each storage type has its own error for a missing volume.
    const facts = await this.#storages.facts(node, storage, volume)
    if (facts.isOk()) return 'found'

    const isUnknown = facts.error.kind === 'permission' || isOutcomeUnknown(facts.error)
    return isUnknown ? {volume, obstacle: facts.error.message} : undefined
  }

  async #checkUsers(guest: Pick<Guest, 'node' | 'type' | 'vmid'>, volume: string): Promise<StoredVolume> {
    const search = await this.#volumeUse.findOthers(guest, [volume])
    if (search.isErr()) return {volume, obstacle: search.error.message}

    const [user] = search.value.use.users
    if (user !== undefined) return {volume, obstacle: `${guestLabel(user)} uses it as ${user.key}`, isShared: true}

    const unread = search.value.use.unknown.find((entry) => mayUse(entry, guest, [{volume}]))
    return {volume, obstacle: unread && `${guestLabel(unread.guest)} may use it: ${unread.failure.message}`}
  }
}
