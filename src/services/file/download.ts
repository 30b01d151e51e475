import {err, ok, okAsync, type Result, type ResultAsync} from 'neverthrow'
import {defined} from '../../domain/defined.js'
import {fail, failure, type Failure} from '../../domain/failure.js'
import {findAppliances} from '../../domain/file/appliance.js'
import {downloadedName, nameInUrl, readDownloadUrl, type Compression} from '../../domain/file/download-url.js'
import {FILE_KINDS, fileLabel, storedName, type FileContent} from '../../domain/file/file.js'
import type {Checksum} from '../../domain/file/image.js'
import {ociFileName, requireTag, type OciReference} from '../../domain/file/oci-reference.js'
import {checkSourceTag} from '../../domain/file/source-name.js'
import {homelab, joinProse, prose, runOn} from '../../domain/text/advice.js'
import {formatSize} from '../../domain/text/size.js'
import {TemplateRepository} from '../../repositories/node/appliances.js'
import {DownloadRepository, type UrlFacts} from '../../repositories/storage/files.js'
import type {Volume} from '../../repositories/storage/node-storages.js'
import {ReleaseGate} from '../access/release.js'
import {makePlan, type Plan} from '../operation/plan.js'
import {Service} from '../service.js'
import {deleteCommand, FileTransfers, volumeId, type TransferredFile, type Download} from './arrival.js'
import {fileFrom} from './files.js'
import {
  namedStorage,
  rankFileStorages,
  requireContent,
  requireOci,
  type FilePlace,
  type FilePlaces,
  type PlacementRequest,
} from './place.js'

interface DownloadRequest extends PlacementRequest {
  /** Accept an existing file with this name, unless its size is known to differ. */
  readonly keepExisting?: boolean | undefined
}

export interface UrlRequest extends DownloadRequest {
  readonly content: FileContent
  readonly url: string
  readonly name?: string | undefined
  readonly checksum?: Checksum | undefined
  readonly compression?: Compression | undefined
  readonly anyCertificate: boolean
  /** Ask the web server for the name and size of the file first. */
  readonly preview: boolean
}

/** A download as `--dry-run` prints it. */
export interface DownloadPreview {
  readonly volume: string
  readonly storage: string
  readonly node: string
  /** A URL, a file in the catalog, or an image in a registry. */
  readonly from: string
  readonly sizeBytes?: number
  /** False if the file already exists. */
  readonly changes: boolean
  /** Set if the storage was chosen from several. */
  readonly chosen?: boolean
}

interface DownloadedFile extends TransferredFile {
  readonly from: string
  /** `verified` means that the server checked the checksum. */
  readonly checksum?: Checksum & {readonly verified: true}
}

type DownloadPlan = Plan<DownloadPreview, DownloadedFile>

interface PlannedDownload extends Download, Pick<DownloadRequest, 'keepExisting'> {
  readonly from: string
  readonly checksum?: Checksum | undefined
}

/** A download whose storage has not been chosen yet. */
interface RequestedDownload extends Omit<PlannedDownload, 'place' | 'task'> {
  readonly places: FilePlaces
  readonly task: {
    readonly type: Download['task']['type']
    readonly start: (place: FilePlace) => ResultAsync<string, Failure>
  }
  readonly warnings?: readonly string[]
}

/** Downloads files to storages. The nodes fetch the files themselves. */
export class FileDownloadService extends Service {
  private readonly downloads = this.pve.repository(DownloadRepository)
  private readonly templates = this.pve.repository(TemplateRepository)
  private readonly arrivals = this.pve.service(FileTransfers)
  private readonly releases = this.pve.service(ReleaseGate)

  /** Plans a download from the web; the node asks the web server for the name and size of the file. */
  async planUrl(request: UrlRequest): Promise<Result<DownloadPlan, Failure>> {
    const {anyCertificate, checksum, content} = request
    const url = readDownloadUrl(request.url)
    if (url.isErr()) return err(url.error)

    const given = request.name === undefined ? undefined : storedName(content, request.name)
    if (given?.isErr() === true) return err(given.error)

    const supported = await (request.compression === undefined
      ? requireContent(this.releases, content)
      : this.requireUnpacking(content))
    if (supported.isErr()) return err(supported.error)

    const places = await this.places(content, request)
    if (places.isErr()) return err(places.error)

    const [{node}] = places.value
    const facts: Result<UrlFacts, Failure> = request.preview
      ? await this.downloads.facts(node, request.url, anyCertificate)
      : ok({})
    // The login may lack the privilege for this query, and some web servers reject its HEAD request but serve the file.
    const unanswered = facts.isErr() ? facts.error : undefined
    if (unanswered !== undefined && !['permission', 'unexpected'].includes(unanswered.kind)) return err(unanswered)

    const warnings =
      unanswered?.kind === 'unexpected' ? [`the name and size of the file are unknown: ${unanswered.message}`] : []
    const {filename, sizeBytes} = facts.unwrapOr<UrlFacts>({})
    const found = downloadedName(content, filename ?? nameInUrl(url.value) ?? '')
    const name = storedName(content, request.name ?? found.name).andThrough((stored) =>
      checkSourceTag(stored, checksum ?? request.url),
    )
    if (name.isErr()) return err(name.error)

    const compression = request.compression ?? found.compression
    const unpacking = compression === undefined ? ok(undefined) : await this.requireUnpacking(content)
    if (unpacking.isErr()) return err(unpacking.error)

    const options = {
      url: request.url,
      filename: name.value,
      content,
      anyCertificate,
      ...defined({checksum, compression}),
    }
    return this.plan({
      content,
      places: places.value,
      name: name.value,
      from: request.url,
      keepExisting: request.keepExisting,
      sizeBytes: compression === undefined ? sizeBytes : undefined,
      checksum,
      task: {type: 'download', start: (place) => this.downloads.start(place.node, place.storage, options)},
      warnings,
    })
  }

  /** Plans the download of a container template of the catalog: `debian-12`. */
  async planAppliance(word: string, request: PlacementRequest): Promise<Result<DownloadPlan, Failure>> {
    const resources = await this.cluster.resources(undefined, namedStorage(request))
    if (resources.isErr()) return err(resources.error)

    const places = rankFileStorages('vztmpl', resources.value, request)
    if (places.isErr()) return err(places.error)

    const [{node}] = places.value
    const host = resources.value.nodes.find((entry) => entry.node === node) ?? {}
    const found = (await this.templates.offered(node)).andThen((offered) => findAppliances(offered, word, host))
    if (found.isErr()) return err(found.error.kind === 'not-found' ? notOffered(word, found.error) : found.error)

    const name = found.value[0]?.file ?? word
    const start = (place: FilePlace) => this.templates.download(place.node, place.storage, name)
    return this.plan({content: 'vztmpl', places: places.value, name, from: name, task: {type: 'download', start}})
  }

  /** Plans the download of an image of a registry as a container template. */
  async planOci(reference: OciReference, request: DownloadRequest): Promise<Result<DownloadPlan, Failure>> {
    const supported = await requireOci(this.releases)
    if (supported.isErr()) return err(supported.error)

    const places = await this.places('vztmpl', request)
    if (places.isErr()) return err(places.error)

    const [{node}] = places.value
    const {repository} = reference
    const tag = (await this.templates.ociTags(node, repository)).andThen((tags) => requireTag(reference, tags))
    if (tag.isErr()) return err(tag.error)

    const image = `${repository}:${tag.value}`
    const name = ociFileName({repository, tag: tag.value})
    const start = (place: FilePlace) => this.templates.ociPull(place.node, place.storage, image, name)
    const task = {type: 'ociregistrypull' as const, start}
    const {keepExisting} = request
    return this.plan({content: 'vztmpl', places: places.value, name, from: `oci:${image}`, task, keepExisting})
  }

  private async plan(requested: RequestedDownload): Promise<Result<DownloadPlan, Failure>> {
    const {checksum, content, from, name, places, sizeBytes, task, warnings = []} = requested
    const place = await this.arrivals.choosePlace(content, name, places)
    const download = {...requested, place, task: {type: task.type, start: () => task.start(place)}}
    const existing = await this.arrivals.findExisting(download)
    if (existing.isErr()) return err(existing.error)

    const present = existing.value
    if (present !== undefined && !isSame(download, present)) return err(alreadyExists(download, present))

    const space =
      present === undefined ? await this.arrivals.checkFreeSpace(content, place, sizeBytes ?? 0) : ok(undefined)
    if (space.isErr()) return err(space.error)

    const changes = present === undefined
    return ok(
      makePlan<DownloadPreview, DownloadedFile>({
        preview: {
          volume: volumeId(content, place, name),
          storage: place.storage,
          node: place.node,
          from,
          ...defined({sizeBytes}),
          changes,
          ...(places.length > 1 && {chosen: true}),
        },
        changes,
        warnings,
        apply: (options) =>
          (present === undefined
            ? this.arrivals.download(download, options)
            : okAsync<TransferredFile, Failure>({...fileFrom(present, place), changed: false})
          ).map((file) => ({
            ...file,
            from,
            ...(checksum !== undefined && file.task !== undefined && {checksum: {...checksum, verified: true}}),
          })),
      }),
    )
  }

  private async places(content: FileContent, request: PlacementRequest): Promise<Result<FilePlaces, Failure>> {
    return (await this.cluster.resources(undefined, namedStorage(request))).andThen((resources) =>
      rankFileStorages(content, resources, request),
    )
  }

  private async requireUnpacking(content: FileContent): Promise<Result<void, Failure>> {
    const hint = 'Unpack the file yourself, and upload it'
    return content === 'iso'
      ? this.releases.require('downloading a compressed file', '8.1', hint)
      : fail('usage', `Proxmox VE can only unpack ISO images, not ${FILE_KINDS[content].plural}`, {hint})
  }
}

/**
 * True if an existing file matches the download. Catalog templates have their version in the name. Other files are
 * compared by size, and match a required checksum only with `keepExisting`. The same goes for raw disks, whose
 * versions usually have the same size.
 */
function isSame({checksum, from, keepExisting, sizeBytes, task}: PlannedDownload, existing: Volume): boolean {
  if (task.type === 'download' && !/^https?:/i.test(from)) return true
  if (keepExisting === true) return sizeBytes === undefined || existing.sizeBytes === sizeBytes

  const mayBeRaw = /\.(?:img|raw)$/i.test(existing.volume)
  return !mayBeRaw && checksum === undefined && sizeBytes !== undefined && existing.sizeBytes === sizeBytes
}

function alreadyExists(download: PlannedDownload, existing: Volume): Failure {
  const {place, sizeBytes} = download
  const {volume} = existing
  const difference = differenceText(download, existing)
  return failure('already-exists', `${fileLabel({...place, volume})} already exists${difference}`, {
    hint: prose`Choose another name with --name, or delete the file first: ${deleteCommand(download)}`,
    details: {volume, ...defined({sizeBytes: existing.sizeBytes, urlSizeBytes: sizeBytes})},
  })
}

function differenceText({checksum, sizeBytes}: PlannedDownload, existing: Volume): string {
  if (sizeBytes !== undefined && existing.sizeBytes !== undefined && sizeBytes !== existing.sizeBytes) {
    return ` with ${formatSize(existing.sizeBytes)} instead of ${formatSize(sizeBytes)}`
  }

  return checksum === undefined ? '' : ', and the checksum of an existing file cannot be checked'
}

function notOffered(word: string, failed: Failure): Failure {
  const catalog = prose`To list the catalog: ${homelab`proxmox template available`}. To update it, run on a node: ${runOn('node')`pveam update`}`
  return {...failed, hint: joinProse([failed.hint, catalog], ' '), details: {template: word}}
}
