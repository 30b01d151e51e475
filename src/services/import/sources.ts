import {err, ok, ResultAsync, type Result} from 'neverthrow'
import type {ClusterResources} from '../../domain/cluster/resources.js'
import {fail, type Failure} from '../../domain/failure.js'
import {checkStopped, readSourceVm, type SourceVm} from '../../domain/import/metadata.js'
import {chooseSource, IMPORT_SINCE, type ImportSource} from '../../domain/import/source.js'
import type {NodeStorage} from '../../domain/storage/storage.js'
import {homelab, prose} from '../../domain/text/advice.js'
import {naturalOrder} from '../../domain/text/natural-order.js'
import {ImportSourceRepository} from '../../repositories/import/sources.js'
import {NodeRepository} from '../../repositories/node/nodes.js'
import {ReleaseGate} from '../access/release.js'
import {checkNodeAndStorage} from '../file/place.js'
import {fanOut} from '../operation/fan-out.js'
import {Service} from '../service.js'

const PARALLEL = 4

interface SourceList {
  readonly sources: readonly ImportSource[]
  /** Why storages are missing from the list. */
  readonly unread: readonly Failure[]
}

/** Finds the VMs that can be imported, and reads their settings. */
export class ImportSourceService extends Service {
  private readonly sources = this.pve.repository(ImportSourceRepository)
  private readonly releases = this.pve.service(ReleaseGate)

  /**
   * The VMs on all ESXi storages, and the OVA and OVF files on all others.
   * @param node only those that this node can read
   * @returns `not-supported` before Proxmox VE 8.2; `not-found` or `node-offline` for the node
   */
  list(node: string | undefined, wanted?: string): ResultAsync<SourceList, Failure> {
    return this.releases
      .require('importing a VM', IMPORT_SINCE.esxi, 'Upgrade Proxmox VE, or run "qm importovf" on a node')
      .andThen(() => this.cluster.resources(undefined, 'all'))
      .andThen((resources) => new ResultAsync(this.listIn(resources, node, wanted)))
  }

  /** Finds a source by name or volume ID; see `chooseSource`. A source on an unreadable storage cannot be found. */
  find(wanted: string | undefined, node: string | undefined): ResultAsync<ImportSource, Failure> {
    return this.list(node, wanted).andThen(({sources, unread: [unread]}) =>
      chooseSource(sources, wanted).mapErr((failed) =>
        unread === undefined || failed.kind === 'ambiguous-name'
          ? failed
          : {...unread, message: `${failed.message}: ${unread.message}`},
      ),
    )
  }

  /**
   * Reads the settings of a source.
   * @returns `refused` while the original runs, or if it cannot be imported; `not-supported` for an older release
   */
  read(source: ImportSource, node = source.nodes[0] ?? ''): ResultAsync<SourceVm, Failure> {
    return this.steps(async function* () {
      yield* this.releases.require(`importing from ${source.kind.toUpperCase()}`, IMPORT_SINCE[source.kind])
      const metadata = yield* this.sources.metadata(node, source)
      yield* checkStopped(source, metadata)
      return readSourceVm(source, metadata)
    })
  }

  /** The bridges and virtual networks of the nodes that can read a source. Nodes that do not respond are skipped. */
  async bridges({nodes}: ImportSource): Promise<string[]> {
    const lists = await Promise.all(nodes.map((node) => this.pve.repository(NodeRepository).bridges(node).unwrapOr([])))
    return [...new Set(lists.flat())].sort(naturalOrder)
  }

  private async listIn(
    resources: ClusterResources,
    node: string | undefined,
    wanted?: string,
  ): Promise<Result<SourceList, Failure>> {
    const unknown = checkNodeAndStorage(resources, {node})
    if (unknown !== undefined) return err(unknown)

    const online = new Set(resources.nodes.filter(({status}) => status === 'online').map((member) => member.node))
    const storages = resources.storages.filter(
      (storage) =>
        storage.content.includes('import') && online.has(storage.node) && (node ?? storage.node) === storage.node,
    )
    // Proxmox VE does not mark an ESXi storage as shared, although all nodes see the same host.
    const locations = Map.groupBy(storages, ({node: own, shared, storage, type}) =>
      shared || type === 'esxi' ? storage : `${storage} ${own}`,
    )
    const listed = await fanOut(
      [...locations.values()],
      ([first]) => first?.storage ?? '',
      async (location) => this.listLocation(location, wanted),
      {parallel: PARALLEL},
    )
    const sources = listed.flatMap((result) => (result.ok ? result.value : []))
    return ok({
      sources: sources.toSorted((a, b) => naturalOrder(a.name, b.name) || naturalOrder(a.volume, b.volume)),
      unread: listed.flatMap((result) => (result.ok ? [] : [result.error])),
    })
  }

  /** @param location one storage, on all nodes that see the same content */
  private async listLocation(
    location: readonly NodeStorage[],
    wanted?: string,
  ): Promise<Result<ImportSource[], Failure>> {
    const storage = location[0]?.storage ?? ''
    const nodes = location.flatMap(({available, node}) => (available ? [node] : [])).sort(naturalOrder)
    const isNamed = wanted?.startsWith(`${storage}:`)
    if (nodes[0] !== undefined) {
      return this.sources
        .list(nodes[0], storage, {isNamed})
        .map((sources) => sources.map((source) => ({...source, nodes})))
    }

    return fail('refused', `storage "${storage}" is not active`, {
      hint: prose`For the reason: ${homelab`proxmox storage show ${storage}`}`,
      details: {reason: 'storage-inactive', storage},
    })
  }
}
