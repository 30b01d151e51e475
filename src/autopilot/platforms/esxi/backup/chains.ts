import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../../../domain/failure.js'
import type {Esxi} from '../api/client.js'
import {formatPath, resolvePath, type Datastore, type DatastorePath} from '../api/datastores.js'
import type {VirtualDisk} from '../api/devices.js'
import {fileSize, readFile} from '../api/files.js'
import {layerOf, MAX_LAYERS, type Layer, type SavedDisk} from '../format/archive.js'
import {parseDescriptor, type Descriptor} from '../format/descriptor.js'

const MAX_DESCRIPTOR_BYTES = 2 ** 16

export interface HostLayer extends Layer {
  /** The path of the virtual disk's data file on the ESXi host. */
  readonly source: DatastorePath
}

/**
 * Lists the files of a disk's snapshot chain, from the newest delta to the base disk, across folders and datastores.
 * Fails with `not-supported` for a disk that is not a set of plain files, with `conflict` for a broken chain, and with
 * `locked` if a file is in use.
 */
export function readChain(
  esxi: Esxi,
  {file: top, slot}: VirtualDisk,
  datastores: readonly Datastore[],
): ResultAsync<SavedDisk<HostLayer>, Failure> {
  const refuse = (kind: 'conflict' | 'not-supported', reason: string) => fail(kind, `cannot back up ${slot}: ${reason}`)
  return safeTry(async function* () {
    const chain: {descriptor: Descriptor; source: DatastorePath; sizeBytes: number}[] = []
    let file = top
    while (file !== undefined && chain.length < MAX_LAYERS) {
      const parsed = parseDescriptor((yield* readFile(esxi, file, MAX_DESCRIPTOR_BYTES)).toString())
      if (parsed.isErr()) return refuse('not-supported', `${formatPath(file)}: ${parsed.error}`)

      const descriptor = parsed.value
      const {capacityBytes, cid, dataFile, parentFile, type} = descriptor
      const expected = chain[0]?.descriptor.parentCid ?? cid
      if (Number.parseInt(expected, 16) !== Number.parseInt(cid, 16)) {
        return refuse(
          'conflict',
          `${formatPath(file)} was changed after its snapshot was taken, so the disk may be inconsistent`,
        )
      }

      const source = resolvePath(dataFile, file, datastores)
      if (source === undefined) return refuse('not-supported', `the disk file ${dataFile} is not on a datastore`)

      const sizeBytes = yield* fileSize(esxi, source)
      if (type === 'VMFS' && sizeBytes < capacityBytes) {
        return refuse('conflict', `the disk file ${formatPath(source)} has only ${sizeBytes} of ${capacityBytes} bytes`)
      }

      chain.unshift({descriptor, source, sizeBytes})
      if (parentFile === undefined) {
        const layers = chain.map((layer, index) => ({
          ...layerOf(slot, index, layer.descriptor, layer.sizeBytes),
          source: layer.source,
        }))
        return ok({slot, datastore: file.datastore, layers})
      }

      file = resolvePath(parentFile, file, datastores)
    }

    return refuse('not-supported', "the disk's snapshot chain has no base disk on a datastore")
  })
}
