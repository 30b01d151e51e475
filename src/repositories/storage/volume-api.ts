import * as z from 'zod/mini'
import {defined} from '../../domain/defined.js'
import {asFlag, asNumber, asText, requestAndParse, requestRecord, requestRows, type Fields} from '../reply.js'
import {Repository} from '../repository.js'

import type {ResultAsync} from 'neverthrow'
import type {Failure} from '../../domain/failure.js'

interface VolumeFacts {
  /** Path of the volume on the node. */
  readonly path?: string
  /** For a disk image: the size of the disk. */
  readonly sizeBytes?: number
  /** The complete notes; lists only contain the first line. */
  readonly notes?: string
  readonly protected: boolean
}

/** Requests to the volumes of a storage: `/nodes/{node}/storage/{storage}/content`. */
export abstract class VolumeApi extends Repository {
  /** `GET …/content/{volume}`. Needs Datastore.Audit on the storage, or privileges on the guest that owns the volume. */
  facts(node: string, storage: string, volume: string): ResultAsync<VolumeFacts, Failure> {
    return requestRecord(`read volume ${volume} on node ${node}`, () =>
      this.at(node, storage).content.$(volume).$get(),
    ).map((row) =>
      defined({
        path: asText(row.path),
        sizeBytes: asNumber(row.size),
        notes: asText(row.notes),
        protected: asFlag(row.protected),
      }),
    )
  }

  /** Starts an `imgdel` task; undefined if the volume is already deleted. Also succeeds if it did not exist. Needs Datastore.Allocate. */
  delete(node: string, storage: string, volume: string): ResultAsync<string | undefined, Failure> {
    return requestAndParse(
      `delete volume ${volume} on node ${node}`,
      () => this.at(node, storage).content.$(volume).$delete(),
      z.nullish(z.string()),
    ).map((upid) => upid ?? undefined)
  }

  /** `GET …/content`. Needs Datastore.Audit or Datastore.AllocateSpace on the storage; slow on a backup server. */
  protected content(
    what: string,
    node: string,
    storage: string,
    filter: {readonly vmid?: number | undefined; readonly content?: string},
  ): ResultAsync<Fields[], Failure> {
    return requestRows(`list the ${what} of storage ${storage} on node ${node}`, () =>
      this.at(node, storage).content.$get(defined({...filter})),
    )
  }

  protected at(node: string, storage: string) {
    return this.api.nodes.$(node).storage.$(storage)
  }
}
