import {err, ok, ResultAsync, safeTry, type Result} from 'neverthrow'
import * as z from 'zod/mini'
import {mayHang, skippedStorage, stallReason, type StorageAccess} from '../../domain/cluster/stalled.js'
import {defined} from '../../domain/defined.js'
import {failAsync, type Failure} from '../../domain/failure.js'
import {isUnanswered} from '../failure.js'
import {listNodeRows} from '../node/node-rows.js'
import {NodeRepository} from '../node/nodes.js'
import {asFlag, asNumber, asText, requestAndParse, requestRecord, requestRows, type Fields} from '../reply.js'
import {Repository} from '../repository.js'
import {logWrite} from '../work-log.js'
import {StorageRepository} from './storages.js'

/** A node sends its status every ten seconds. */
const MAX_STATUS_AGE_SECONDS = 20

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
export abstract class VolumeApi extends Repository<'storageWatch'> {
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
    )
      .andTee((upid) => logWrite(`delete volume ${volume}`, upid))
      .map((upid) => upid ?? undefined)
  }

  /** `GET …/content`. Needs Datastore.Audit or Datastore.AllocateSpace on the storage; slow on a backup server. */
  protected content(
    what: string,
    node: string,
    storage: string,
    filter: {readonly vmid?: number | undefined; readonly content?: string},
    access?: StorageAccess,
  ): ResultAsync<Fields[], Failure> {
    const action = `list the ${what} of storage ${storage} on node ${node}`
    return this.listing(action, {...access, node, storage}, () =>
      this.at(node, storage).content.$get(defined({...filter})),
    )
  }

  /**
   * Sends a request that lists a storage. Every listing must go through this method: on a stalled node, it fails with
   * `skippedStorage` for a storage that may hang, unless that storage is named.
   */
  protected listing(
    action: string,
    {isNamed, node, storage}: StorageAccess & {readonly node: string; readonly storage: string},
    request: Parameters<typeof requestRows>[1],
  ): ResultAsync<Fields[], Failure> {
    const send = () =>
      this.guarded(node, storage, {
        send: () => requestRows(action, request),
        ifStalled: () => stalledFailure(`${action}, which did not answer`, node),
      })
    if (isNamed === true || !this.connection.storageWatch.isSuspect(node)) return send()
    return this.mustSkip(node, storage).andThen((mustSkip) => (mustSkip ? err(skippedStorage(node, storage)) : send()))
  }

  private mustSkip(node: string, storage: string): ResultAsync<boolean, Failure> {
    return new StorageRepository(this.connection).list().andThen((definitions) => {
      // The server refuses a storage that does not exist, or that this login cannot see, without touching it.
      const isShare = definitions.some((definition) => definition.storage === storage && mayHang(definition))
      return isShare ? this.isStalled(node) : ok(false)
    })
  }

  /**
   * Sends a request that blocks an API worker if a share hangs. If a stalled node does not answer it, `ifStalled`
   * replaces it and all further ones, until the node reports its status again.
   * @param storage undefined for a request that touches several storages. It is never sent to an `unknown` node
   */
  protected guarded<T>(
    node: string,
    storage: string | undefined,
    {ifStalled, send}: Record<'ifStalled' | 'send', () => ResultAsync<T, Failure>>,
  ): ResultAsync<T, Failure> {
    const watch = this.connection.storageWatch
    const ask = async (): Promise<Result<T, Failure>> => {
      if (watch.isSuspect(node, storage)) {
        const isStalled = await this.isStalled(node)
        if (isStalled.isErr()) return err(isStalled.error)
        if (isStalled.value) return ifStalled()

        watch.clear(node)
      }

      const answer = await send()
      if (answer.isOk() || !isUnanswered(answer.error)) return answer

      watch.suspect(node, storage)
      return (await this.isStalled(node).unwrapOr(false)) ? ifStalled() : answer
    }

    return new ResultAsync(watch.inTurn(node, storage, ask))
  }

  /** True if a node has stopped reporting its status. For the first five minutes, only its frozen uptime shows that. */
  private isStalled(node: string): ResultAsync<boolean, Failure> {
    const {connection} = this
    const listed = listNodeRows(this.api)
    return safeTry(async function* () {
      const rows = yield* listed
      const reported = rows.find((row) => row.node === node)
      if (reported?.status === 'unknown') return ok(true)

      const reportedSeconds = asNumber(reported?.uptime)
      if (reportedSeconds === undefined) return ok(false)

      const live = await new NodeRepository(connection).status(node).unwrapOr(undefined)
      return ok((live?.uptimeSeconds ?? 0) - reportedSeconds > MAX_STATUS_AGE_SECONDS)
    })
  }

  protected at(node: string, storage: string) {
    return this.api.nodes.$(node).storage.$(storage)
  }
}

/** The failure of a request that was not sent to a stalled node. */
export function stalledFailure(action: string, node: string): ResultAsync<never, Failure> {
  return failAsync('unreachable', `Cannot ${action}: ${stallReason(node)}`, {
    hint: `Check the file servers whose shares ${node} mounts`,
    details: {reason: 'node-stalled', node},
  })
}
