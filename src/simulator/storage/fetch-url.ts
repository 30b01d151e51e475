import {createHash} from 'node:crypto'
import {request} from 'node:http'
import {posix} from 'node:path'
import {withTimeLimit} from '../../domain/time/time-limit.js'
import {HEAD_BYTES} from '../import/ovf.js'
import {PveError} from '../kernel/pve-error.js'
import {imageAt, imageDigest} from './cloud-images.js'

/** Result of a download: its content is counted and hashed, but not stored. */
interface Fetched {
  readonly size: number
  readonly digest: string
  /** The first bytes of the content. */
  readonly head: Buffer
}

/** HTTP headers of a URL. */
interface UrlHeaders {
  readonly size?: number
  readonly mimetype?: string
  readonly filename?: string
}

const TIMEOUT_MS = 10_000

/**
 * Downloads from a loopback URL, or imitates the download of an image of the built-in catalog. Throws a PveError with the message
 * of the node's download program.
 */
export async function fetchUrl(
  url: string,
  {algorithm, signal}: {algorithm: string; signal: AbortSignal},
): Promise<Fetched> {
  const image = imageAt(url)
  if (image) return {size: image.fileBytes, digest: imageDigest(url, algorithm), head: Buffer.alloc(0)}

  const response = await open(url, 'GET', signal)
  const hash = createHash(algorithm)
  const head: Buffer[] = []
  let size = 0
  for await (const chunk of response as AsyncIterable<Buffer>) {
    if (size < HEAD_BYTES) head.push(chunk)

    hash.update(chunk)
    size += chunk.length
  }

  return {size, digest: hash.digest('hex'), head: Buffer.concat(head)}
}

/** Requests the headers of a URL that `fetchUrl` can download. */
export async function headUrl(url: string): Promise<UrlHeaders> {
  const image = imageAt(url)
  if (image) return {size: image.fileBytes, mimetype: 'application/octet-stream', filename: posix.basename(url)}

  const response = await withTimeLimit(TIMEOUT_MS, (signal) => open(url, 'HEAD', signal))
  response.resume()
  const {'content-length': length, 'content-type': type, 'content-disposition': disposition} = response.headers
  const named = /filename="?([^";]+)"?/.exec(disposition ?? '')?.[1]
  const filename = named ?? decodeURIComponent(new URL(url).pathname).split('/').at(-1)
  return {
    ...(length !== undefined && {size: Number(length)}),
    ...(type !== undefined && {mimetype: type.split(';', 1)[0]!}),
    ...(filename !== undefined && filename !== '' && {filename}),
  }
}

function open(text: string, method: 'GET' | 'HEAD', signal: AbortSignal): Promise<import('node:http').IncomingMessage> {
  const url = new URL(text)
  const {hostname, protocol} = url
  const isLocal = hostname === 'localhost' || /^127\.\d+\.\d+\.\d+$/.test(hostname) || hostname === '[::1]'
  if (!isLocal) {
    throw new PveError(
      500,
      /^[\d.]+$|^\[/.test(hostname)
        ? `failed: Network is unreachable.`
        : `wget: unable to resolve host address '${hostname}'`,
    )
  }

  if (protocol !== 'http:') throw new PveError(500, `ERROR: cannot verify ${hostname}'s certificate`)
  return new Promise((resolve, reject) => {
    const call = request(url, {method, signal}, (response) => {
      const {statusCode = 0, statusMessage = ''} = response
      if (statusCode === 200) return resolve(response)

      response.resume()
      reject(new PveError(500, `ERROR ${statusCode}: ${statusMessage}.`))
    })
    call.on('error', (error: NodeJS.ErrnoException) =>
      reject(
        signal.aborted
          ? (signal.reason as Error)
          : new PveError(
              500,
              error.code === 'ECONNREFUSED' ? 'failed: Connection refused.' : `failed: ${error.message}.`,
            ),
      ),
    )
    call.end()
  })
}
