import {err, ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import type {ClusterResources} from '../../domain/cluster/resources.js'
import {fail, type Failure} from '../../domain/failure.js'
import {FILE_KINDS, type VolumeFile} from '../../domain/file/file.js'
import type {PublishedImage, UnresolvedImage} from '../../domain/file/published-image.js'
import {withSource} from '../../domain/file/source-name.js'
import {homelab, prose} from '../../domain/text/advice.js'
import {didYouMean} from '../../domain/text/suggest.js'
import {awakeTime} from '../../domain/time/clock.js'
import {compareReleases, ReleaseGate} from '../access/release.js'
import type {ApplyOptions, TaskResult} from '../operation/plan.js'
import {Service} from '../service.js'
import {volumeId} from './arrival.js'
import {FileDownloadService} from './download.js'
import {VolumeFileService} from './files.js'
import {rankFileStorages, type FilePlace} from './place.js'
import {FileUploadService} from './upload.js'

/** The oldest release that is known to unpack gz, zst and bz2. No release unpacks xz, or disk images. */
const UNPACKS_SINCE = '8.4'

/** The volume of an image on one node. */
export interface ResolvedImage {
  readonly image: UnresolvedImage
  readonly volume: string
  /** Stores the image. Absent if the node already has it. */
  readonly transfer?: (options: ApplyOptions) => ResultAsync<TaskResult, Failure>
}

/** Fails if the node neither has the image nor can store it. */
export type ImageOnNode = (node: string) => Result<ResolvedImage, Failure>

/** Finds the volumes of images that are given by file name, local path or URL, and transfers the missing ones. */
export class ImageResolver extends Service {
  /** The VMs of one command share the work for an image. */
  private readonly names = new Map<string, ResultAsync<string, Failure>>()
  private readonly transfers = new Map<string, ResultAsync<TaskResult, Failure>>()

  /** Changes nothing. Fails with `not-found` for an unknown file name, and otherwise like `ImageReader`. */
  async resolve(image: UnresolvedImage, resources: ClusterResources): Promise<Result<ImageOnNode, Failure>> {
    const listed = await this.pve.service(VolumeFileService).listIn(image.content, resources, {})
    if (listed.isErr()) return err(listed.error)

    const {files, unread} = listed.value
    if (image.kind === 'name') return findByName(image, files).mapErr((failed) => unread[0] ?? failed)

    const {content, storage} = image
    const named = await cached(this.names, JSON.stringify(image), () => this.storedName(image, files))
    return named.map((name): ImageOnNode => (node) => {
      const stored = files.filter((file) => file.name === name && file.nodes.includes(node))
      const existing = stored.find((file) => storage === undefined || file.storage === storage)
      if (existing !== undefined) return ok({image, volume: existing.volume})
      return rankFileStorages(content, resources, {node, storage}).map(([place]) => {
        const volume = volumeId(content, place, name)
        const key = place.shared ? volume : `${node} ${volume}`
        const transfer = (options: ApplyOptions) =>
          cached(this.transfers, key, () => this.transfer(image, name, place, {...options, detach: false}))
        return {image, volume, transfer}
      })
    })
  }

  /** The name contains a checksum of the file or its URL, because publishers reuse file names between versions. */
  private storedName(image: PublishedImage, files: readonly VolumeFile[]): ResultAsync<string, Failure> {
    const {images} = this.pve.externalNetwork
    return safeTry(async function* () {
      const source = image.checksum ?? (image.kind === 'url' ? image.location : yield* await images.digest(image))
      const stem = withSource(image.stem, source)
      if (image.content === 'iso' || image.extension !== 'img') return ok(`${stem}.${image.extension}`)

      // Proxmox VE takes the format from the extension, and publishers use .img for both formats.
      const earlier = files.find(({name}) => name === `${stem}.raw` || name === `${stem}.qcow2`)
      return ok(earlier?.name ?? `${stem}.${yield* await images.format(image)}`)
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
    const target = {content, name, node, storage}
    return safeTry<TaskResult, Failure>(async function* () {
      const release = yield* pve.service(ReleaseGate).release()
      const canUnpack = content === 'iso' && compareReleases(release, UNPACKS_SINCE) >= 0
      if (image.kind === 'url' && compression !== 'xz' && (compression === undefined || canUnpack)) {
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

function cached<T>(cache: Map<string, T>, key: string, compute: () => T): T {
  const value = cache.get(key) ?? compute()
  cache.set(key, value)
  return value
}
