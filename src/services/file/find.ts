import {err, ok, type Result} from 'neverthrow'
import type {ClusterResources} from '../../domain/cluster/resources.js'
import {NAMED} from '../../domain/cluster/stalled.js'
import {failure, type Failure} from '../../domain/failure.js'
import {isUnlisted} from '../../domain/storage/content.js'
import type {NodeStorage} from '../../domain/storage/storage.js'
import {didYouMean} from '../../domain/text/suggest.js'
import {NodeStorageRepository, type Volume} from '../../repositories/storage/node-storages.js'
import {fanOut} from '../operation/fan-out.js'
import {Service} from '../service.js'

const PARALLEL = 4

interface FoundVolume {
  readonly nodes: ReadonlySet<string>
  readonly sizeBytes?: number
}

/** Finds volumes and the nodes that can use them. */
export class VolumeFinder extends Service {
  private readonly storages = this.pve.repository(NodeStorageRepository)

  /**
   * The nodes that can use a volume. If the login may not list a storage, the volume is assumed to be on it.
   * @param node restricts the search to one node
   */
  async nodesWith(volume: string, resources: ClusterResources, node?: string): Promise<Result<FoundVolume, Failure>> {
    const [storage = ''] = volume.split(':')
    const online = new Set(resources.nodes.filter(({status}) => status === 'online').map((nodeEntry) => nodeEntry.node))
    const suitable = resources.storages.filter(
      (nodeStorage) =>
        nodeStorage.storage === storage &&
        nodeStorage.available &&
        online.has(nodeStorage.node) &&
        (node === undefined || nodeStorage.node === node || nodeStorage.shared),
    )
    if (suitable.length === 0) return err(noStorage(storage, volume, resources, node))

    const requested = suitable.filter(
      (nodeStorage, index) => !nodeStorage.shared || suitable.findIndex(({shared}) => shared) === index,
    )
    const done = await fanOut(
      requested,
      (nodeStorage) => nodeStorage.node,
      (nodeStorage) => this.storages.volumes(nodeStorage.node, storage, {}, NAMED),
      {parallel: PARALLEL},
    )
    const seen: Volume[] = []
    const nodes = new Set<string>()
    for (const [index, result] of done.entries()) {
      const queried = requested[index] as NodeStorage
      if (!result.ok && result.error.kind !== 'permission') return err(result.error)
      if (result.ok) seen.push(...result.value)

      const isKnown = result.ok && !isUnlisted(queried.content, volume)
      if (isKnown && !result.value.some((each) => each.volume === containingArchive(volume))) continue

      for (const each of queried.shared ? suitable : [queried]) nodes.add(each.node)
    }

    const sizeBytes = seen.find((entry) => entry.volume === volume)?.sizeBytes
    return nodes.size > 0 ? ok({nodes, ...(sizeBytes !== undefined && {sizeBytes})}) : err(noVolume(volume, seen, node))
  }
}

/** Returns the archive that contains a disk such as `local:import/appliance.ova/disk-1.vmdk`. */
function containingArchive(volume: string): string {
  return volume.replace(/^([^:]+:import\/[^/]+\.ova)\/.*$/, '$1')
}

function noStorage(storage: string, volume: string, {storages}: ClusterResources, node: string | undefined): Failure {
  const names = new Set(
    storages.flatMap((nodeStorage) => (node === undefined || nodeStorage.node === node ? [nodeStorage.storage] : [])),
  )
  const where = node === undefined ? '' : ` on ${node}`
  return failure('not-found', `no active storage "${storage}"${where} for "${volume}"`, {
    hint: `${didYouMean(storage, names)}Storages: ${[...names].join(', ') || 'none'}`,
    details: {volume, storage},
  })
}

function noVolume(volume: string, seen: readonly Volume[], node: string | undefined): Failure {
  const ids = [...new Set(seen.map((entry) => entry.volume))]
  const folderOf = (id: string): string => id.slice(0, id.lastIndexOf('/') + 1)
  const others = ids.filter((id) => folderOf(id) === folderOf(volume)).slice(0, 10)
  return failure('not-found', `volume "${volume}" not found${node === undefined ? '' : ` on ${node}`}`, {
    hint: `${didYouMean(volume, ids)}${others.length === 0 ? 'Upload or download it first' : `Volumes: ${others.join(', ')}`}`,
    details: {volume},
  })
}
