import {err, ok, type Result, type ResultAsync} from 'neverthrow'
import type {ClusterResources} from '../../domain/cluster/resources.js'
import {fail, type Failure} from '../../domain/failure.js'
import {FILE_KINDS, type VolumeFile} from '../../domain/file/file.js'
import type {PublishedImage, UnresolvedImage} from '../../domain/file/published-image.js'
import {withSource} from '../../domain/file/source-name.js'
import {chooseVersion, versionsOf} from '../../domain/file/stored-download.js'
import {cached} from '../../domain/memoize.js'
import {homelab, prose, type Prose} from '../../domain/text/advice.js'
import {didYouMean} from '../../domain/text/suggest.js'
import {awakeTime} from '../../domain/time/clock.js'
import {DownloadRepository} from '../../repositories/storage/files.js'
import {compareReleases, ReleaseGate} from '../access/release.js'
import type {ApplyOptions, TaskResult} from '../operation/plan.js'
import {Service} from '../service.js'
import {volumeId} from './arrival.js'
import {FileDownloadService} from './download.js'
import {VolumeFileService} from './files.js'
import {OutdatedFiles} from './outdated.js'
import {rankFileStorages, type FilePlace} from './place.js'
import {FileUploadService} from './upload.js'

/** The oldest release that is known to unpack gz, zst and bz2. No release unpacks xz, or disk images. */
const UNPACKS_SINCE = '8.4'

/** The volume of an image on one node. */
export interface ResolvedImage {
  readonly image: UnresolvedImage
  readonly volume: string
  /** Set if the stored file could not be compared with its URL. */
  readonly warning?: Prose | undefined
  /** Older versions, which the transfer deletes if nothing uses them. */
  readonly outdated?: readonly VolumeFile[]
  /** Stores the image. Absent if the node already has it. */
  readonly transfer?: (options: ApplyOptions) => ResultAsync<TaskResult, Failure>
}

/** What is known about an image before a node is chosen. */
interface ImageSource {
  /** The name on a storage, without a version. */
  readonly name: string
  /** The size that the web server reports, if it is needed and known. */
  readonly sizeBytes?: number | undefined
}

/** Fails if the node neither has the image nor can store it. */
export type ImageOnNode = (node: string) => Result<ResolvedImage, Failure>

/** Finds the volumes of images that are given by file name, local path or URL, and transfers the missing ones. */
export class ImageResolver extends Service {
  /** The VMs of one command share the work for an image. */
  private readonly sources = new Map<string, ResultAsync<ImageSource, Failure>>()
  private readonly transfers = new Map<string, ResultAsync<TaskResult, Failure>>()

  /** Changes nothing. Fails with `not-found` for an unknown file name, and otherwise like `ImageReader`. */
  async resolve(image: UnresolvedImage, resources: ClusterResources): Promise<Result<ImageOnNode, Failure>> {
    const listed = await this.pve.service(VolumeFileService).listIn(image.content, resources, {})
    if (listed.isErr()) return err(listed.error)

    const {files, unread} = listed.value
    if (image.kind === 'name') return findByName(image, files).mapErr((failed) => unread[0] ?? failed)

    const source = await cached(this.sources, JSON.stringify(image), () => this.describe(image, files, resources))
    return source.map((known): ImageOnNode => (node) => {
      const onNode = files.filter(
        (file) => file.nodes.includes(node) && (image.storage ?? file.storage) === file.storage,
      )
      const stored = versionsOf(known.name, onNode)
      const published = {
        ...known,
        url: image.location,
        sizeBytes: known.sizeBytes,
        isCompressed: image.compression !== undefined,
      }
      const {current, name, warning} = canChange(image)
        ? chooseVersion(published, stored)
        : {current: stored[0], name: known.name, warning: undefined}
      if (current !== undefined) return ok({image, volume: current.volume, warning})

      const storage = image.storage ?? stored[0]?.storage
      return rankFileStorages(image.content, resources, {node, storage}).map(([place]) => {
        const volume = volumeId(image.content, place, name)
        const outdated = stored.filter((file) => file.storage === place.storage)
        const transfer = (options: ApplyOptions) =>
          cached(this.transfers, place.shared ? volume : `${node} ${volume}`, () =>
            this.transfer(image, name, place, {...options, detach: false}).map(async (result) => {
              await this.pve.service(OutdatedFiles).delete(image.content, outdated, options)
              return result
            }),
          )
        return {image, volume, outdated, transfer}
      })
    })
  }

  /** The name contains a checksum of the file or its URL, because publishers reuse file names between versions. */
  private describe(
    image: PublishedImage,
    files: readonly VolumeFile[],
    resources: ClusterResources,
  ): ResultAsync<ImageSource, Failure> {
    const {images} = this.pve.externalNetwork
    return this.steps(async function* () {
      const source = image.checksum ?? (image.kind === 'url' ? image.location : yield* await images.digest(image))
      const stem = withSource(image.stem, source)
      const name = `${stem}.${image.extension}`
      const stored = canChange(image)
        ? versionsOf(name, files)
        : files.filter((file) => file.name.startsWith(`${stem}.`))

      const isCompressed = image.compression !== undefined
      const needsSize = canChange(image) && (isCompressed || stored.length > 0)
      const sizeBytes = needsSize ? await this.publishedSize(image, stored, resources) : undefined
      if (image.content === 'iso' || image.extension !== 'img') return ok({name, sizeBytes})

      // Proxmox VE takes the format from the extension, and publishers use .img for both formats.
      const {current} = chooseVersion({url: image.location, name, sizeBytes, isCompressed}, stored)
      const earlier = canChange(image) ? current : stored[0]
      return ok({name: `${stem}.${earlier?.name.split('.').at(-1) ?? (yield* await images.format(image))}`, sizeBytes})
    })
  }

  /** Asks from where the download would run, because only that machine must be able to reach the server. */
  private async publishedSize(
    image: PublishedImage,
    [stored]: readonly VolumeFile[],
    {nodes}: ClusterResources,
  ): Promise<number | undefined> {
    if (!(await this.isFetchedByNode(image).unwrapOr(false))) {
      return (await this.pve.externalNetwork.images.head(image)).unwrapOr(undefined)?.sizeBytes
    }

    const node = stored?.nodes[0] ?? nodes.find(({status}) => status === 'online')?.node ?? ''
    const facts = await this.pve.repository(DownloadRepository).facts(node, image.location)
    return facts.unwrapOr(undefined)?.sizeBytes
  }

  private isFetchedByNode({compression, content, kind}: PublishedImage): ResultAsync<boolean, Failure> {
    return this.pve
      .service(ReleaseGate)
      .release()
      .map((release) => {
        const canUnpack = content === 'iso' && compression !== 'xz' && compareReleases(release, UNPACKS_SINCE) >= 0
        return kind === 'url' && (compression === undefined || canUnpack)
      })
  }

  private transfer(
    image: PublishedImage,
    name: string,
    {node, storage}: FilePlace,
    options: ApplyOptions,
  ): ResultAsync<TaskResult, Failure> {
    const {clock, pve} = this
    const {checksum, compression, content, location} = image
    // Another job may have stored this version since the plan was made.
    const target = {content, name, node, storage, keepExisting: true}
    return this.steps<TaskResult>(async function* () {
      if ((yield* this.isFetchedByNode(image)) && compression !== 'xz') {
        const download = {...target, url: location, checksum, compression, anyCertificate: false, preview: true}
        const plan = yield* await pve.service(FileDownloadService).planUrl(download)
        return await plan.apply(options)
      }

      const startMs = awakeTime(clock)
      const source = yield* await pve.externalNetwork.images.open(image, options)
      const later = {...options, deadline: options.deadline + awakeTime(clock) - startMs}
      const upload = {...target, source, verify: false, overwrite: false, ignoreSpace: false}
      const planned = await pve.service(FileUploadService).plan(upload)
      const uploaded = await planned.asyncAndThen((plan) => plan.apply(later))
      await source.close()
      return uploaded
    })
  }
}

function findByName(image: UnresolvedImage, files: readonly VolumeFile[]): Result<ImageOnNode, Failure> {
  const {content, text} = image
  const {noun, topic} = FILE_KINDS[content]
  const names = files.map(({name}) => name)
  if (!names.includes(text)) {
    return fail('not-found', `${noun} "${text}" not found`, {
      hint: prose`${didYouMean(text, names)}To list the files: ${homelab`proxmox ${topic} list`}`,
    })
  }

  return ok((node: string) => {
    const [file, other] = files.filter(({name, nodes}) => name === text && nodes.includes(node))
    if (file === undefined) return fail('not-found', `${text} is not available on this node`)
    if (other !== undefined) return fail('usage', `${text} is ambiguous: use ${file.volume} or ${other.volume}`)
    return ok({image, volume: file.volume})
  })
}

/** A local file is named by its digest, and a checksum allows only one version. */
function canChange({checksum, kind}: PublishedImage): boolean {
  return kind === 'url' && checksum === undefined
}
