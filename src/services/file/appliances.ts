import {err, ok, type Result} from 'neverthrow'
import type {ClusterResources} from '../../domain/cluster/resources.js'
import {fail, type Failure} from '../../domain/failure.js'
import {applianceName} from '../../domain/file/appliance.js'
import type {OciReference} from '../../domain/file/oci-reference.js'
import {naturalOrder} from '../../domain/text/natural-order.js'
import {TemplateRepository} from '../../repositories/node/appliances.js'
import {ReleaseGate} from '../access/release.js'
import {Service} from '../service.js'
import {requireOci, checkNodeAndStorage} from './place.js'

export interface AvailableTemplate {
  /** The argument for `template download`. */
  readonly name: string
  readonly source: 'catalogue' | 'oci'
  readonly package?: string
  readonly version?: string
  readonly architecture?: string
  readonly section?: string
  readonly headline?: string
}

/** Lists container templates that can be downloaded. */
export class TemplateCatalogService extends Service {
  private readonly templates = this.pve.repository(TemplateRepository)
  private readonly releases = this.pve.service(ReleaseGate)

  async catalog(node: string | undefined): Promise<Result<AvailableTemplate[], Failure>> {
    const requested = (await this.cluster.resources()).andThen((resources) => nodeToAsk(resources, node))
    if (requested.isErr()) return err(requested.error)

    const offered = await this.templates.offered(requested.value)
    return offered.map((rows) =>
      rows
        .map(({file, ...rest}): AvailableTemplate => {
          const {package: name, version} = applianceName(file)
          return {name: file, source: 'catalogue', package: name, ...(version !== '' && {version}), ...rest}
        })
        .sort((a, b) => naturalOrder(a.name, b.name)),
    )
  }

  /** The tags of an image in a registry. */
  async tags({repository}: OciReference, node: string | undefined): Promise<Result<AvailableTemplate[], Failure>> {
    const gate = await requireOci(this.releases)
    if (gate.isErr()) return err(gate.error)

    const requested = (await this.cluster.resources()).andThen((resources) => nodeToAsk(resources, node))
    if (requested.isErr()) return err(requested.error)

    const tags = await this.templates.ociTags(requested.value, repository)
    return tags.map((all) =>
      all.map((tag) => ({name: `oci:${repository}:${tag}`, source: 'oci', package: repository, version: tag})),
    )
  }
}

function nodeToAsk(resources: ClusterResources, node: string | undefined): Result<string, Failure> {
  const unknown = checkNodeAndStorage(resources, {node})
  if (unknown !== undefined) return err(unknown)

  const online = resources.nodes.filter(({status}) => status === 'online').map((nodeEntry) => nodeEntry.node)
  const requested = node ?? online.sort(naturalOrder)[0]
  return requested === undefined ? fail('node-offline', 'no node is online') : ok(requested)
}
