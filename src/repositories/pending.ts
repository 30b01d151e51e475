import {err, okAsync, ResultAsync} from 'neverthrow'
import type {Pending} from '../domain/entry/kind.js'
import type {Failure} from '../domain/failure.js'
import type {Connection} from '../proxmox/connection.js'
import {asText, requestFailure, type Fields} from './reply.js'

/** Reads, applies and reverts the pending network changes of a node or of the SDN. */
export class PendingRepository {
  constructor(private readonly connection: Pick<Connection, 'request'>) {}

  /**
   * The pending changes, one per line. Those of a node are a diff of /etc/network/interfaces. `GET /nodes/{node}/network`, `GET
   * /cluster/sdn/…?pending=1`
   */
  list(pending: Pending, node: string): ResultAsync<string[], Failure> {
    if (pending === 'network') {
      return this.diff(node).map((diff) => diff.split('\n').filter((line) => /^[+-](?![+-]{2} )/.test(line)))
    }

    return ResultAsync.combine([this.sdn('zones'), this.sdn('controllers'), this.sdn('vnets')]).andThen(
      ([zones = [], controllers = [], vnets = []]) =>
        // The subnets of a VNet that will be deleted cannot be read.
        ResultAsync.combine(
          vnets.filter(({state}) => state !== 'deleted').map(({vnet}) => this.sdn(`vnets/${String(vnet)}/subnets`)),
        ).map((subnets) => [
          ...changed('zone', zones),
          ...changed('controller', controllers),
          ...changed('vnet', vnets),
          ...changed('subnet', subnets.flat()),
        ]),
    )
  }

  /** The unified diff between a node's /etc/network/interfaces and its staged copy; empty if nothing is staged. */
  diff(node: string): ResultAsync<string, Failure> {
    const reply = this.send('get', `/nodes/${node}/network`, 'read the pending network changes')
    return reply.map(({changes = ''}) => changes)
  }

  /** `PUT /nodes/{node}/network`, `PUT /cluster/sdn`; returns the UPID. */
  apply(pending: Pending, node: string): ResultAsync<string, Failure> {
    const path = pending === 'network' ? `/nodes/${node}/network` : '/cluster/sdn'
    return this.send('put', path, 'apply the pending changes').map(({data}) => String(data))
  }

  /** `DELETE /nodes/{node}/network` */
  revert(node: string): ResultAsync<void, Failure> {
    return this.send('delete', `/nodes/${node}/network`, 'revert the pending changes').map(() => undefined)
  }

  private sdn(kind: string): ResultAsync<Fields[], Failure> {
    return this.send('get', `/cluster/sdn/${kind}`, 'read the pending SDN changes', {pending: 1}).andThen(({data}) =>
      okAsync(Array.isArray(data) ? (data as Fields[]) : []),
    )
  }

  private send(method: 'delete' | 'get' | 'put', path: string, what: string, parameters = {}) {
    return this.connection
      .request(method, path, parameters)
      .orElse((error) => new ResultAsync(requestFailure(error, what).then((failed) => err(failed))))
  }
}

/** Formats a change as `new vnet guests`. */
const changed = (noun: string, rows: readonly Fields[]): string[] =>
  rows.flatMap((row) => {
    const state = asText(row['state'])
    return state === undefined ? [] : [`${state} ${noun} ${asText(row[noun]) ?? ''}`]
  })
