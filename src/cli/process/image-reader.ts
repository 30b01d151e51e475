import {createHash} from 'node:crypto'
import {createReadStream, statSync} from 'node:fs'
import type {IncomingMessage} from 'node:http'
import os from 'node:os'
import {err, ok, type Result} from 'neverthrow'
import {bodyOf, request} from '../../config/network/http-request.js'
import {fail, failure, type Failure} from '../../domain/failure.js'
import type {ImageReader, ImageReadOptions, PublishedImage} from '../../domain/file/published-image.js'
import {formatSize} from '../../domain/text/size.js'
import {unpackerFor, type Chunks, type Unpacker} from './unpack.js'
import {fromStream, type UploadSource} from './upload-source.js'

const QCOW2_MAGIC = Buffer.from('514649fb', 'hex')
const MAX_REDIRECTS = 10
const IDLE_MS = 300_000
/** A stored file is used if its server is silent for this long. */
const SIZE_IDLE_MS = 15_000
const REPORT_BYTES = 4 * 2 ** 20

/** Carries a failure through streams, which can only throw. */
class StreamError extends Error {
  constructor(readonly failed: Failure) {
    super(failed.message)
  }
}

/** Downloads images, and unpacks them. A missing program is reported before the download. */
export const imageReader: ImageReader = {
  digest: (image) =>
    reading(image, {}, async () => ({
      algorithm: 'sha256',
      value: await hashOf(createReadStream(image.location), 'sha256'),
    })),

  head: (image) =>
    reading(image, {}, async () => {
      const {headers} = (await follow(image, {method: 'HEAD', idleMs: SIZE_IDLE_MS})).destroy()
      const {'content-length': length, etag = '', 'last-modified': date = ''} = headers
      const validator = etag + date === '' ? undefined : `${etag} ${date} ${length}`
      return {sizeBytes: length === undefined ? undefined : Number(length), validator}
    }),

  async format(image) {
    const unpacker = unpackerFor(image.compression)
    if (unpacker.isErr()) return err(unpacker.error)
    return reading(image, {}, async () => {
      const stop = new AbortController()
      const {signal} = stop
      const chunks = image.kind === 'url' ? download(image, {signal}) : createReadStream(image.location)
      let head = Buffer.alloc(0)
      for await (const chunk of unpacker.value(chunks)) {
        head = Buffer.concat([head, chunk])
        if (head.length >= QCOW2_MAGIC.length) break
      }

      stop.abort()
      return QCOW2_MAGIC.equals(head.subarray(0, QCOW2_MAGIC.length)) ? 'qcow2' : 'raw'
    })
  },

  async open(image, options) {
    const unpacker = unpackerFor(image.compression)
    if (unpacker.isErr()) return err(unpacker.error)

    const unpack = unpacker.value
    const opened = await reading(image, options, () => publishedFile(image, options))
    if (opened.isErr()) return opened

    const file = opened.value
    const size = await reading(image, options, async () => {
      await verify(image, file, options)
      return unpackedSize(image, file, unpack, options)
    })
    if (size.isErr()) await file.close()
    return size.map((sizeBytes) => ({...file, sizeBytes, pieces: () => unpack(file.pieces())}))
  },
}

async function reading<T>(
  {stem}: Pick<PublishedImage, 'stem'>,
  {signal}: ImageReadOptions,
  read: () => Promise<T>,
): Promise<Result<T, Failure>> {
  try {
    return ok(await read())
  } catch (error) {
    if (signal?.aborted === true) return fail('interrupted', `interrupted while reading ${stem}; nothing was stored`)
    if (error instanceof StreamError) return err(error.failed)
    return fail('refused', `cannot read ${stem}: ${(error as Error).message}`)
  }
}

/** Opens the local file, or downloads the URL to a temporary file. */
async function publishedFile(image: PublishedImage, options: ImageReadOptions): Promise<UploadSource> {
  const {kind, location, stem} = image
  const close = async () => {}
  if (kind === 'local') {
    return {sizeBytes: statSync(location).size, repeatable: true, pieces: () => createReadStream(location), close}
  }

  const {signal = new AbortController().signal} = options
  const saved = await fromStream(download(image, options), close, {signal})
  if (saved.isOk()) return saved.value

  const hint = 'Set TMPDIR to a folder with more space'
  throw new StreamError(failure('no-capacity', `not enough space in ${os.tmpdir()} to download ${stem}`, {hint}))
}

async function* download(image: PublishedImage, options: ImageReadOptions): Chunks {
  const response = await follow(image, {idleMs: IDLE_MS, signal: options.signal})
  const totalBytes = Number(response.headers['content-length'] ?? 0)
  try {
    yield* withProgress(await bodyOf(response), `download ${image.stem}`, totalBytes, options)
  } catch (error) {
    broken(image, error)
  }
}

function broken({stem}: Pick<PublishedImage, 'stem'>, error: unknown): never {
  const {code, message} = error as NodeJS.ErrnoException
  throw new StreamError(failure('unreachable', `cannot download ${stem}: ${message || code}`))
}

/** Follows redirects up to the successful response. */
async function follow(
  image: Pick<PublishedImage, 'location' | 'stem'>,
  options: Parameters<typeof request>[1],
): Promise<IncomingMessage> {
  let url = new URL(image.location)
  for (let hop = 0; hop <= MAX_REDIRECTS; hop++) {
    const response = await request(url, options).catch((error: unknown) => broken(image, error))
    const {headers, statusCode: status} = response
    if (status === 200) return response

    response.destroy()
    const target = headers.location
    if (target === undefined) throw new Error(`${url.host} returned ${status}`)

    const next = new URL(target, url)
    if (!['https:', url.protocol].includes(next.protocol)) throw new Error(`${url.host} redirects to an insecure URL`)

    url = next
  }

  throw new Error(`more than ${MAX_REDIRECTS} redirects`)
}

async function verify({checksum, stem}: PublishedImage, file: UploadSource, options: ImageReadOptions): Promise<void> {
  if (checksum === undefined) return

  const {algorithm, value} = checksum
  const actual = await hashOf(withProgress(file.pieces(), `verify ${stem}`, file.sizeBytes, options), algorithm)
  if (actual !== value) throw new Error(`its ${algorithm} checksum is ${actual} instead of ${value}`)
}

/** An upload needs its size first. Unpacking twice avoids a temporary file as large as the whole disk. */
async function unpackedSize(
  image: PublishedImage,
  file: UploadSource,
  unpack: Unpacker,
  options: ImageReadOptions,
): Promise<number> {
  if (image.compression === undefined) return file.sizeBytes

  const compressed = withProgress(file.pieces(), `unpack ${image.stem}`, file.sizeBytes, options)
  let sizeBytes = 0
  for await (const chunk of unpack(compressed)) sizeBytes += chunk.length
  return sizeBytes
}

async function hashOf(chunks: Chunks, algorithm: string): Promise<string> {
  const hash = createHash(algorithm)
  for await (const chunk of chunks) hash.update(chunk)
  return hash.digest('hex')
}

/** @param totalBytes 0 if unknown */
async function* withProgress(chunks: Chunks, text: string, totalBytes: number, options: ImageReadOptions): Chunks {
  let bytes = 0
  let nextReport = 0
  for await (const chunk of chunks) {
    options.signal?.throwIfAborted()
    bytes += chunk.length
    if (bytes >= nextReport) {
      options.onStep?.({text, detail: formatSize(bytes), ...(totalBytes > 0 && {fraction: bytes / totalBytes})})
      nextReport = bytes + REPORT_BYTES
    }

    yield chunk
  }
}
