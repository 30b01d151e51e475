import {createHash} from 'node:crypto'
import {posix} from 'node:path'
import {dictionary} from '../../domain/dictionary.js'
import {officialImages} from '../../domain/template/image-catalog.js'
import {GIB, MIB} from '../../domain/units.js'
import type {InstalledAgent, VolumeRecord} from '../kernel/state.js'

/** What the simulator knows about an image of the built-in catalog. */
type ImageFacts = {
  readonly fileBytes: number
  /** Size of the disk that the guest sees. */
  readonly diskBytes: number
  readonly agent?: InstalledAgent
}

/** The sizes are typical ones, and were not measured. */
const DISTRIBUTIONS = dictionary<ImageFacts>({
  alma: {fileBytes: 500 * MIB, diskBytes: 10 * GIB, agent: 'restricted'},
  debian: {fileBytes: 420 * MIB, diskBytes: 3 * GIB},
  fedora: {fileBytes: 550 * MIB, diskBytes: 5 * GIB, agent: 'confined'},
  opensuse: {fileBytes: 300 * MIB, diskBytes: 2 * GIB, agent: 'confined'},
  rocky: {fileBytes: 600 * MIB, diskBytes: 10 * GIB, agent: 'restricted'},
  ubuntu: {fileBytes: 600 * MIB, diskBytes: 3.5 * GIB},
})

/** The image of the built-in catalog at this URL; undefined for any other URL. */
export function imageAt(url: string): ImageFacts | undefined {
  const found = officialImages().find((image) => image.url === url)
  return found && DISTRIBUTIONS[found.name.replace(/-.*/, '')]
}

/** The image that a volume was downloaded from; undefined if it is not from the built-in catalog. */
export function imageIn({inside}: VolumeRecord): ImageFacts | undefined {
  return (inside as {image?: ImageFacts} | undefined)?.image
}

/** The made-up checksum of a catalog image, in hex. */
export function imageDigest(url: string, algorithm: string): string {
  return createHash(algorithm).update(url).digest('hex')
}

/** The list of checksums that a publisher has at this URL; undefined if the built-in catalog does not use it. */
export function checksumListAt(url: string): string | undefined {
  const image = officialImages().find(({checksum}) => checksum.kind === 'list' && checksum.url === url)
  if (image === undefined) return undefined

  const algorithm = /sha512/i.test(url) ? 'sha512' : 'sha256'
  return `${imageDigest(image.url, algorithm)}  ${posix.basename(image.url)}\n`
}
