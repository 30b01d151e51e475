import type {ResultAsync} from 'neverthrow'
import {compact} from '../../domain/compact.js'
import type {Failure} from '../../domain/failure.js'
import {parsePropertyString} from '../../domain/text/property-string.js'
import {asFlag, asText, requestRows} from '../reply.js'
import {Repository} from '../repository.js'

/** A device or directory that guests use by one name on several nodes. */
export interface ResourceMapping {
  readonly id: string
  readonly nodes: readonly string[]
  /** The PCI device IDs or directories that the mapping points to on those nodes. */
  readonly paths: readonly string[]
  /** True if a running guest can be migrated with the device. */
  readonly live: boolean
}

/** Resource mappings that the login may see, since 8.0: `/cluster/mapping/…`. */
export class MappingRepository extends Repository {
  /** `GET /cluster/mapping/{kind}`; directories exist since 8.4. */
  list(kind: 'dir' | 'pci' | 'usb'): ResultAsync<ResourceMapping[], Failure> {
    return requestRows(`list the ${kind} mappings`, () => this.path(kind).$get()).map((rows) =>
      rows.map((row) => {
        const entries = (Array.isArray(row['map']) ? row['map'] : []).map((entry) => parsePropertyString(String(entry)))
        return {
          id: asText(row['id']) ?? '',
          nodes: compact(entries.map((entry) => entry.get('node'))),
          paths: entries.flatMap((entry) => entry.get('path')?.split(';') ?? []),
          live: asFlag(row['live-migration-capable']),
        }
      }),
    )
  }

  /** The types of proxmox-api do not include directories. */
  private path(kind: 'dir' | 'pci' | 'usb') {
    return (this.api.cluster.mapping as unknown as Record<string, {$get(): Promise<unknown>}>)[kind] as {
      $get(): Promise<unknown>
    }
  }
}
