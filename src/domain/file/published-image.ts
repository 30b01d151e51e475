import {ok, safeTry, type Result} from 'neverthrow'
import {fail, type Failure} from '../failure.js'
import type {ByteSource} from '../text/bytes.js'
import {nameInUrl, readDownloadUrl} from './download-url.js'
import {normalFileName} from './file.js'
import type {Checksum} from './image.js'

type ImageContent = 'import' | 'iso'
export type ImageCompression = 'bz2' | 'gz' | 'xz' | 'zst'

interface RequestedImage {
  /** The file name, path or URL, as the user wrote it. */
  readonly text: string
  readonly content: ImageContent
}

/** An image on the web or on this machine, possibly compressed. */
export interface PublishedImage extends RequestedImage {
  readonly kind: 'local' | 'url'
  /** The absolute path, or the URL. */
  readonly location: string
  /** The file name without its extensions. */
  readonly stem: string
  /** The extension after unpacking. */
  readonly extension: string
  readonly compression?: ImageCompression | undefined
  /** Checksum of the file before unpacking. */
  readonly checksum?: Checksum | undefined
  /** Storage for the file; undefined: choose one. */
  readonly storage?: string | undefined
}

/** An image whose volume ID depends on the node. `name` is a file that is already on a storage. */
export type UnresolvedImage = PublishedImage | (RequestedImage & {readonly kind: 'name'})

export interface ImageReadOptions {
  readonly signal?: AbortSignal | undefined
  readonly onStep?: ((step: {text: string; detail?: string; fraction?: number}) => void) | undefined
}

/** A value is undefined if the server names none. */
interface UrlHead {
  readonly sizeBytes: number | undefined
  /** Changes with the contents: the ETag, the date and the size, as one text. */
  readonly validator: string | undefined
}

/** Reads images on this machine. Fails with `refused` for damaged data, and `not-supported` for a missing program. */
export interface ImageReader {
  /** The SHA-256 checksum of a local file. */
  digest(image: PublishedImage): Promise<Result<Checksum, Failure>>
  /** What the web server says about a URL. */
  head(image: Pick<PublishedImage, 'location' | 'stem'>): Promise<Result<UrlHead, Failure>>
  /** Detects the format from the first unpacked bytes. */
  format(image: PublishedImage): Promise<Result<'qcow2' | 'raw', Failure>>
  /** Verifies the image, and returns its unpacked data. The caller must close it. */
  open(
    image: PublishedImage,
    options: ImageReadOptions,
  ): Promise<Result<ByteSource & {close(): Promise<void>}, Failure>>
}

const EXTENSIONS = {import: ['qcow2', 'img', 'raw', 'vmdk'], iso: ['iso', 'img']}

/**
 * Parses a file name, a local path or a URL. Returns undefined for what Proxmox VE takes as it is: a volume ID, a disk
 * image on the node, or the URL of an uncompressed disk image. Fails with `usage`.
 * @param localPath the file that `text` names on this machine, if `text` is from the command line
 */
export function parseUnresolvedImage(
  requested: RequestedImage & Pick<PublishedImage, 'checksum' | 'storage'>,
  localPath: string | undefined,
): Result<UnresolvedImage | undefined, Failure> {
  const {content, text} = requested
  const isUrl = /^https?:\/\//i.test(text)
  return safeTry(function* () {
    if (content === 'import' && /\.ova$/i.test(text)) return ok(undefined)
    if (!isUrl && localPath === undefined) return parseName(requested)

    const name = normalFileName(isUrl ? (nameInUrl(yield* readDownloadUrl(text)) ?? '') : text)
    const [, stem = '', suffix = '', compressed] = /^(.+?)\.(\w+)(?:\.(bz2|gz|xz|zst))?$/.exec(name) ?? []
    if (isUrl && content === 'import' && compressed === undefined) return ok(undefined)

    const extension = suffix.toLowerCase()
    if (!EXTENSIONS[content].includes(extension)) {
      return fail('usage', `unsupported image "${name}"`, {
        hint: `Use a file that ends with .${EXTENSIONS[content].join(', .')}, optionally followed by .xz, .gz, .bz2 or .zst`,
      })
    }

    const compression = compressed as ImageCompression | undefined
    const kind = isUrl ? 'url' : 'local'
    return ok<UnresolvedImage>({...requested, kind, location: localPath ?? text, stem, extension, compression})
  })
}

function parseName({content, text}: RequestedImage): Result<UnresolvedImage | undefined, Failure> {
  if (text.includes(':') || (content === 'import' && text.startsWith('/'))) return ok(undefined)
  if (/^[^/\\]+$/.test(text)) return ok({kind: 'name', content, text})
  return fail('usage', `cannot use the local file "${text}"`, {
    hint: 'Check that the file exists. A local path is accepted only on the command line',
  })
}
