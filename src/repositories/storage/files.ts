import type {ResultAsync} from 'neverthrow'
import {compact} from '../../domain/compact.js'
import {defined} from '../../domain/defined.js'
import type {Failure} from '../../domain/failure.js'
import type {FileContent} from '../../domain/file/file.js'
import type {Checksum} from '../../domain/file/image.js'
import type {ByteSource} from '../../domain/text/bytes.js'
import type {Connection} from '../../proxmox/connection.js'
import {failureFromRequest} from '../failure-from-request.js'
import {asFlag, asNumber, asText, requestRecord, requestRows, requestTask} from '../reply.js'
import {Repository} from '../repository.js'
import {VolumeApi} from './volume-api.js'

export interface FileUpload {
  readonly node: string
  readonly storage: string
  readonly content: FileContent
  readonly name: string
  readonly checksum?: Checksum
  readonly source: ByteSource
  /** The node that receives the upload. */
  readonly through: string
}

/** The endpoint in use, and the nodes that can be reached directly. */
interface UploadEndpoints {
  readonly answering?: string
  readonly reachable: readonly string[]
}

/** ISO images, images to import and container templates: `/nodes/{node}/storage/{storage}/content|upload`. */
export class VolumeFileRepository extends VolumeApi {
  constructor(
    protected override readonly connection: Pick<
      Connection,
      'api' | 'endpoints' | 'request' | 'storageWatch' | 'upload'
    >,
  ) {
    super(connection)
  }

  /**
   * `POST …/upload`. The `imgcopy` task runs on the node that received the file, not on the one in the path.
   * @param onSent called with the number of bytes sent so far
   * @returns `outcome-unknown` only if the whole file was sent; after any other failure, nothing was stored
   */
  upload(
    {checksum, content, name, node, source, storage, through}: FileUpload,
    options: {readonly signal?: AbortSignal | undefined; readonly onSent?: (bytes: number) => void} = {},
  ): ResultAsync<string, Failure> {
    const what = `upload ${name} to ${storage} on ${node}`
    const form = {
      // The server accepts the fields only in this order.
      fields: [
        ['content', content],
        ...(checksum === undefined
          ? []
          : ([
              ['checksum-algorithm', checksum.algorithm],
              ['checksum', checksum.value],
            ] as const)),
      ] as const,
      filename: name,
      source,
    }
    return this.connection
      .upload(`/nodes/${node}/storage/${storage}/upload`, form, {...options, node: through})
      .mapErr((error) => failureFromRequest(error, {what}))
      .andThen(({data}) => requestTask(what, () => Promise.resolve(data)))
  }

  /** `GET /cluster/status` and `GET /nodes` */
  uploadEndpoints(): ResultAsync<UploadEndpoints, Failure> {
    const get = (path: string) => async () =>
      this.connection.request('get', path).match(
        ({data}) => data,
        (error) => Promise.reject(error),
      )
    return requestRows('read the cluster status', get('/cluster/status')).andThen((members) =>
      requestRows('list the nodes', get('/nodes')).map(() => {
        const answering = asText(members.find((row) => row.type === 'node' && asFlag(row.local))?.name)
        return {
          ...(answering !== undefined && {answering}),
          reachable: compact(this.connection.endpoints.list().map(({node}) => node)),
        }
      }),
    )
  }
}

interface UrlDownload {
  readonly url: string
  readonly filename: string
  /** `import` is supported since 8.4. */
  readonly content: 'import' | 'iso' | 'vztmpl'
  readonly checksum?: Checksum
  /** Compression format for the server to unpack; ISO images only, since 8.1. */
  readonly compression?: string
  readonly anyCertificate?: boolean
}

export interface UrlFacts {
  readonly filename?: string
  readonly sizeBytes?: number
}

/** Lets a node download files: `/nodes/{node}/storage/{storage}/download-url`. */
export class DownloadRepository extends Repository {
  /** Starts a `download` task on the node. It fails if the file exists or has another checksum. */
  start(node: string, storage: string, download: UrlDownload): ResultAsync<string, Failure> {
    const {anyCertificate, checksum, compression, content, filename, url} = download
    const body = {
      content,
      filename,
      url,
      ...(checksum !== undefined && {'checksum-algorithm': checksum.algorithm, checksum: checksum.value}),
      ...(compression !== undefined && {compression}),
      ...(anyCertificate === true && {'verify-certificates': false}),
    }
    return requestTask(
      `download ${filename} to ${storage} on ${node}`,
      // The types of proxmox-api do not include the content type `import`.
      () =>
        this.api.nodes
          .$(node)
          .storage.$(storage)
          ['download-url'].$post(body as never),
    )
  }

  /** Size and name of a file on the web, requested by the node; `GET /nodes/{node}/query-url-metadata`. */
  facts(node: string, url: string, anyCertificate = false): ResultAsync<UrlFacts, Failure> {
    return requestRecord(`read name and size of ${url} from ${node}`, () =>
      this.api.nodes.$(node)['query-url-metadata'].$get({url, ...(anyCertificate && {'verify-certificates': false})}),
    ).map((row) => defined({filename: asText(row.filename), sizeBytes: asNumber(row.size)}) as UrlFacts)
  }
}
