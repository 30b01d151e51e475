import type {ResultAsync} from 'neverthrow'
import * as z from 'zod/mini'
import type {StorageAccess} from '../../domain/cluster/stalled.js'
import {defined} from '../../domain/defined.js'
import type {Failure} from '../../domain/failure.js'
import type {ImportMetadata} from '../../domain/import/metadata.js'
import type {ImportSource} from '../../domain/import/source.js'
import {asNumber, asText, record, records, requestAndParse, type Fields} from '../reply.js'
import {VolumeApi} from '../storage/volume-api.js'

const metadataReply = z.object({
  'create-args': record,
  disks: z.nullish(record),
  net: z.nullish(record),
  warnings: z.nullish(records),
})

/** VMs of other hypervisors on the storages of a node: `/nodes/{node}/storage/{storage}/content|import-metadata`. */
export class ImportSourceRepository extends VolumeApi {
  /** The VMs of an ESXi storage, or the OVA and OVF files of another one. */
  list(node: string, storage: string, access?: StorageAccess): ResultAsync<Omit<ImportSource, 'nodes'>[], Failure> {
    return this.content('VMs to import', node, storage, {content: 'import'}, access).map((rows) =>
      rows.flatMap((row): Omit<ImportSource, 'nodes'>[] => {
        const volume = asText(row.volid) ?? ''
        if (!volume.startsWith(`${storage}:`)) return []

        const file = volume.slice(volume.lastIndexOf('/') + 1)
        if (row.format === 'vmx') return [{kind: 'esxi', name: asText(row.name) ?? file, storage, volume}]
        if (row.format !== 'ova' && row.format !== 'ovf') return []
        return [{kind: row.format, name: file, storage, volume, ...defined({sizeBytes: asNumber(row.size)})}]
      }),
    )
  }

  /** `GET …/import-metadata`, since 8.2. Needs Datastore.Audit or Datastore.AllocateSpace on the storage. */
  metadata(
    node: string,
    {storage, volume}: Pick<ImportSource, 'storage' | 'volume'>,
  ): ResultAsync<ImportMetadata, Failure> {
    // The types of proxmox-api are older than this endpoint.
    const api = this.at(node, storage) as unknown as {
      'import-metadata': {$get(query: {volume: string}): Promise<unknown>}
    }
    return requestAndParse(
      `read the settings of ${volume} on node ${node}`,
      () => api['import-metadata'].$get({volume: volume.slice(storage.length + 1)}),
      metadataReply,
    ).map((reply) => ({
      options: new Map(Object.entries(reply['create-args']).map(([key, value]) => [key, asText(value) ?? ''])),
      disks: devices(reply.disks).map(([slot, {size, volid}]) => ({
        slot,
        ...defined({volume: asText(volid), sizeBytes: asSize(size)}),
      })),
      nics: devices(reply.net).map(([slot, {macaddr, model}]) => ({
        slot,
        ...defined({model: asText(model), mac: asText(macaddr)}),
      })),
      warnings: (reply.warnings ?? []).map(({key, type, value}) => ({
        type: asText(type) ?? 'unknown',
        ...defined({key: asText(key), value: asText(value)}),
      })),
    }))
  }
}

/** Devices by slot. An EFI disk is the number 1 instead of an object. */
function devices(bySlot: Fields | null | undefined): [string, Fields][] {
  return Object.entries(bySlot ?? {}).map(([slot, device]) => [slot, record.safeParse(device).data ?? {}])
}

function asSize(value: unknown): number | undefined {
  const bytes = asNumber(value)
  return bytes !== undefined && Number.isSafeInteger(bytes) && bytes > 0 ? bytes : undefined
}
