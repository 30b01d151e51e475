import {err, ok, ResultAsync, type Result} from 'neverthrow'
import type {ClusterResources} from '../../domain/cluster/resources.js'
import {wasSkipped} from '../../domain/cluster/stalled.js'
import {defined} from '../../domain/defined.js'
import {fail, failure, type Failure} from '../../domain/failure.js'
import {findAppliancesByNode} from '../../domain/file/appliance.js'
import type {VolumeFile} from '../../domain/file/file.js'
import {
  LATEST,
  newestFile,
  ociFileName,
  pulledFileName,
  pulledFiles,
  requireTag,
  taggedImage,
} from '../../domain/file/oci-reference.js'
import {uncheckedWarning} from '../../domain/file/stored-download.js'
import {findGuestsByName, type Guest} from '../../domain/guest.js'
import {namelessHint} from '../../domain/guest/nameless.js'
import {cached} from '../../domain/memoize.js'
import type {ClusterNode} from '../../domain/node/node.js'
import {choiceAmong, defaultFileStorage, type StorageChoice} from '../../domain/storage/choose.js'
import type {NodeStorage} from '../../domain/storage/storage.js'
import type {TaskReport} from '../../domain/task/task.js'
import {homelab, joinProse, prose, type Prose} from '../../domain/text/advice.js'
import {TemplateRepository} from '../../repositories/node/appliances.js'
import {ReleaseGate} from '../access/release.js'
import {FileTransfers} from '../file/arrival.js'
import {VolumeFileService} from '../file/files.js'
import {VolumeFinder} from '../file/find.js'
import {OutdatedFiles} from '../file/outdated.js'
import {storagesForContent, requireOci} from '../file/place.js'
import {isTaskStillRunning, type WaitOptions} from '../operation/wait-options.js'
import {Service} from '../service.js'

const SEE_TEMPLATES = prose`To list the templates on your storages: ${homelab`proxmox template files`}; to list downloadable templates: ${homelab`proxmox template available`}`

/** The requested source of a new container. */
export type ContainerSource =
  | {
      /** A template file on a storage or in the catalog, or a template in the cluster. */
      readonly kind: 'appliance'
      readonly name: string
      readonly linked?: boolean
      /** The machine class that contains the source, if any. */
      readonly namedBy?: string
    }
  | {readonly kind: 'oci'; readonly reference: string}
  | {readonly kind: 'volume'; readonly volume: string}

export interface FetchOptions {
  /** Download a template from the catalog if no storage has it. `auto`: unless an offline node may have the template. */
  readonly download: 'auto' | boolean
  /** Storage for the download. */
  readonly templateStorage?: string
  /** Pull an OCI image even if it is stored. That is the default for the tag `latest`. */
  readonly pull?: boolean
}

/** Where to download a file to. */
interface FetchTarget {
  readonly storage: string
  readonly shared: boolean
  readonly volume: string
  readonly choice: StorageChoice
}

/** A template file that was found, and its locations. */
export interface FoundSource {
  readonly source: ContainerSource
  /** The volume on a node; undefined if it must be downloaded, or if that is not possible. */
  readonly volumeOn: (node: string) => string | undefined
  /** Where to download the file to on a node; absent if no download is needed. */
  readonly fetchTo?: (node: string) => Result<FetchTarget, string>
  /** For an OCI image: its newest file on a node, also if it is pulled again. */
  readonly storedOn?: (node: string) => VolumeFile | undefined
  /** For an OCI image: the files that a pull on a node replaces. */
  readonly outdatedOn?: (node: string) => readonly VolumeFile[]
  /** Says why a stored file is used although it may be outdated. */
  readonly reuseWarning?: (volume: string) => Prose
}

interface Fetched {
  readonly volume: string
  readonly task?: TaskReport
}

/** Finds container templates on the storages of a cluster, and downloads them from the catalog or from OCI registries. */
export class ContainerSourceService extends Service {
  private readonly files = this.pve.service(VolumeFileService)
  private readonly volumes = this.pve.service(VolumeFinder)
  private readonly templates = this.pve.repository(TemplateRepository)
  private readonly releases = this.pve.service(ReleaseGate)
  private readonly arrivals = this.pve.service(FileTransfers)
  /** The containers of one command share the name of a pull, and so the pull itself. */
  private readonly pulledNames = new Map<string, string>()

  /** Finds the requested template. Sends only GET requests. */
  find(
    source: ContainerSource,
    resources: ClusterResources,
    node: string | undefined,
    options: FetchOptions,
  ): ResultAsync<FoundSource, Failure> {
    if (source.kind === 'volume') {
      return new ResultAsync(this.volumes.nodesWith(source.volume, resources, node)).map(({nodes}) => ({
        source,
        volumeOn: (at) => (nodes.has(at) ? source.volume : undefined),
      }))
    }

    return source.kind === 'oci'
      ? this.findImage(source, resources, node, options)
      : new ResultAsync(this.findAppliance(source, resources, node, options))
  }

  /** Downloads the template to a node, unless it has it. If a pull fails, a stored file of the image is used. */
  async fetch(found: FoundSource, node: string, options: WaitOptions): Promise<Result<Fetched, Failure>> {
    const {outdatedOn, source, storedOn} = found
    const fetched = await this.download(found, node, options)
    if (source.kind !== 'oci') return fetched
    if (fetched.isOk()) {
      await this.pve.service(OutdatedFiles).delete('vztmpl', outdatedOn?.(node) ?? [], options)
      return ok({...fetched.value, volume: await this.currentVolume(source.reference, fetched.value.volume, node)})
    }

    const stored = storedOn?.(node)
    if (stored === undefined || isTaskStillRunning(fetched.error)) return fetched

    options.onWarning?.(uncheckedWarning(stored, fetched.error.message))
    return ok({volume: await this.currentVolume(source.reference, stored.volume, node)})
  }

  /** Another job may have replaced the file with a newer pull, for example while a batch is created. */
  private async currentVolume(reference: string, volume: string, node: string): Promise<string> {
    const [storage = ''] = volume.split(':')
    const files = await this.arrivals.list('vztmpl', {node, storage, shared: false, nodes: [node]}).unwrapOr([])
    if (files.some((file) => file.volume === volume)) return volume
    return newestFile(taggedImage(reference), files)?.volume ?? volume
  }

  private async download(
    {fetchTo, source, volumeOn}: FoundSource,
    node: string,
    options: WaitOptions,
  ): Promise<Result<Fetched, Failure>> {
    const existingVolume = volumeOn(node)
    if (existingVolume !== undefined) return ok({volume: existingVolume})

    const target = fetchTo?.(node)
    if (target === undefined || target.isErr()) {
      return fail('refused', target?.error ?? `the template is not on ${node}`)
    }

    const {shared, storage, volume} = target.value
    const name = volume.slice(volume.lastIndexOf('/') + 1)
    options.onStep?.({text: `download ${volume} on ${node}`})
    const place = {node, storage, shared, nodes: [node]}
    const task =
      source.kind === 'oci'
        ? {
            type: 'ociregistrypull' as const,
            start: () => this.templates.ociPull(node, storage, source.reference, name),
          }
        : {type: 'download' as const, start: () => this.templates.download(node, storage, name)}
    const arrived = await this.arrivals.download({content: 'vztmpl', name, place, task}, options)
    return arrived.map((file) => ({volume, ...defined({task: file.task})}))
  }

  private async findAppliance(
    source: Extract<ContainerSource, {kind: 'appliance'}>,
    resources: ClusterResources,
    node: string | undefined,
    options: FetchOptions,
  ): Promise<Result<FoundSource, Failure>> {
    const nodes = candidateNodes(resources, node)
    const listed = await this.listed(resources, node)
    if (listed.isErr()) return err(listed.error)

    const found = findAppliancesByNode(listed.value.templates, source.name, nodes)
    if (found.isOk()) return ok({source, volumeOn: (at) => found.value.get(at)?.find(({on}) => on(at))?.volume})
    if (found.error.kind !== 'not-found') return err(found.error)

    const called = findGuestsByName(resources.guests, source.name)
    const container = called.find((guest) => guest.type === 'lxc')
    const template = called.find((guest) => guest.template)
    if (container === undefined && template !== undefined) {
      return this.offered(source, resources, node, options, ofVms(source, template))
    }

    if (container !== undefined) {
      return fail('not-found', `"${source.name}" is a container, not a container template file`, {
        hint: prose`Copy it with: ${homelab`proxmox lxc clone ${source.name} NAME`}`,
        details: {template: source.name, vmid: container.vmid},
      })
    }

    const missing = {
      ...found.error,
      message: `${found.error.message}${node === undefined ? '' : ` on ${node}`}`,
      hint: joinProse([found.error.hint, SEE_TEMPLATES], ' '),
    }
    return this.offered(source, resources, node, options, listed.value.skipped ?? missing)
  }

  /** Searches the catalog for a template that no storage has. */
  private async offered(
    source: Extract<ContainerSource, {kind: 'appliance'}>,
    resources: ClusterResources,
    node: string | undefined,
    options: FetchOptions,
    missing: Failure,
  ): Promise<Result<FoundSource, Failure>> {
    const requested = node ?? resources.nodes.find(({status}) => status === 'online')?.node
    const catalog = requested === undefined ? ok([]) : await this.templates.offered(requested)
    // If the catalog cannot be read, still report that no storage has the template.
    const offered = findAppliancesByNode(catalog.unwrapOr([]), source.name, candidateNodes(resources, node))
    if (offered.isErr()) return err(offered.error.kind === 'ambiguous-name' ? offered.error : missing)
    if (options.download === false) {
      const file = [...offered.value.values()].flat()[0]?.file ?? source.name
      return fail(
        'not-found',
        `no storage has the container template "${source.name}", but ${file} can be downloaded`,
        {
          hint: 'Add --download to fetch it first',
          details: {template: source.name, offered: file},
        },
      )
    }

    const nameless = options.download === 'auto' ? namelessHint(resources.guests, 'lxc') : undefined
    if (nameless !== undefined) {
      return fail('not-found', `container template "${source.name}" not found, but it may be on an offline node`, {
        hint: `${nameless}. To download the template instead, add --download`,
        details: {template: source.name},
      })
    }

    return ok({
      source,
      volumeOn: () => undefined,
      fetchTo(at) {
        const file = offered.value.get(at)?.[0]?.file
        if (file === undefined) return err('the container template is not available for the architecture of this node')
        return fetchTarget(file, at, resources.storages, options)
      },
    })
  }

  private findImage(
    source: Extract<ContainerSource, {kind: 'oci'}>,
    resources: ClusterResources,
    node: string | undefined,
    options: FetchOptions,
  ): ResultAsync<FoundSource, Failure> {
    const image = taggedImage(source.reference)
    const requested = node ?? resources.nodes.find(({status}) => status === 'online')?.node ?? ''

    return this.steps(async function* () {
      yield* requireOci(this.releases)

      const {templates} = yield* this.listed(resources, node)
      const files = templates.map(({stored}) => stored)
      const filesOn = (at: string) => templates.filter(({on}) => on(at)).map(({stored}) => stored)
      const storedOn = (at: string) => newestFile(image, filesOn(at))
      const reusing = {source, volumeOn: (at: string) => storedOn(at)?.volume}

      const tags = await this.templates.ociTags(requested, image.repository)
      if (tags.isErr()) {
        const {kind, message} = tags.error
        if (kind === 'interrupted' || newestFile(image, files) === undefined) return err(tags.error)
        return ok<FoundSource>({...reusing, reuseWarning: (volume) => uncheckedWarning({volume}, message)})
      }

      yield* requireTag(image, tags.value)
      if (options.pull !== true && image.tag !== LATEST) {
        return ok<FoundSource>({
          ...reusing,
          fetchTo: (at) => fetchTarget(ociFileName(image), at, resources.storages, options),
          reuseWarning: () => `reusing the stored image of ${source.reference}. If its tag has moved, add --pull`,
        })
      }

      const name = cached(this.pulledNames, ociFileName(image), () => pulledFileName(image, this.clock.now(), files))
      const fetchTo = (at: string) =>
        fetchTarget(name, at, resources.storages, {...defined({templateStorage: storedOn(at)?.storage}), ...options})
      const outdatedOn = (at: string) => {
        const storage = fetchTo(at).unwrapOr(undefined)?.storage
        return pulledFiles(image, filesOn(at)).filter((file) => file.storage === storage && file.name !== name)
      }

      return ok<FoundSource>({source, volumeOn: () => undefined, fetchTo, storedOn, outdatedOn})
    })
  }

  /** Template files on all storages, with the nodes that can use them. */
  private listed(resources: ClusterResources, node: string | undefined) {
    return new ResultAsync(this.files.listIn('vztmpl', resources, {node})).map(({files, unread}) => ({
      skipped: unread.find(wasSkipped),
      templates: files.map((stored) => {
        const {name, nodes, storage, volume} = stored
        const suitable = storagesForContent('vztmpl', resources, {node, storage}).map((place) => place.node)
        return {file: name, volume, stored, on: (at: string) => nodes.includes(at) && suitable.includes(at)}
      }),
    }))
  }
}

/** The nodes that may get the container. An offline node may not report its architecture. */
function candidateNodes({nodes}: ClusterResources, requested: string | undefined): readonly ClusterNode[] {
  const candidates = nodes.filter(({node, status}) =>
    requested === undefined ? status === 'online' : node === requested,
  )
  return candidates.length > 0 ? candidates : nodes
}

function holdsTemplates({available, content}: NodeStorage): boolean {
  return available && content.includes('vztmpl')
}

/** Where to download a template on a node, or why that is not possible. */
function fetchTarget(
  file: string,
  node: string,
  storages: readonly NodeStorage[],
  {templateStorage: named}: FetchOptions,
): Result<FetchTarget, string> {
  const suitable = storages.filter(
    (entry) => entry.node === node && holdsTemplates(entry) && (named === undefined || entry.storage === named),
  )
  const chosen = defaultFileStorage(suitable)
  if (chosen === undefined) {
    return named === undefined
      ? err('no storage on this node holds container templates')
      : err(`storage ${named} does not hold container templates on this node`)
  }

  const {shared, storage} = chosen
  const choice = choiceAmong(chosen, suitable, '--template-storage')
  return ok({storage, shared, volume: `${storage}:vztmpl/${file}`, choice})
}

function ofVms({name, namedBy}: Extract<ContainerSource, {kind: 'appliance'}>, template: Guest): Failure {
  const who = namedBy === undefined ? '' : ` (from the machine class "${namedBy}")`
  return failure('not-found', `"${name}"${who} is a VM template and cannot be used for a container`, {
    hint: prose`Choose a container template: ${homelab`proxmox template files`}; or create a VM from it: ${homelab`proxmox vm create NAME ${name}`}`,
    details: {template: name, vmid: template.vmid, ...(namedBy !== undefined && {class: namedBy})},
  })
}
