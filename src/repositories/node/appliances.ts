import type {ResultAsync} from 'neverthrow'
import * as z from 'zod/mini'
import {defined} from '../../domain/defined.js'
import type {Failure} from '../../domain/failure.js'
import {asText, requestAndParse, requestRows, requestTask} from '../reply.js'
import {Repository} from '../repository.js'

interface OfferedTemplate {
  readonly file: string
  /** Debian's name, e.g. `amd64` or `arm64`. */
  readonly architecture?: string
  readonly headline?: string
  readonly section?: string
}

/** Container templates in the catalog and in OCI registries. */
export class TemplateRepository extends Repository {
  /** The container templates in the node's catalog; `GET /nodes/{node}/aplinfo`. */
  offered(node: string): ResultAsync<OfferedTemplate[], Failure> {
    return requestRows(`list the container templates that ${node} can download`, () =>
      this.api.nodes.$(node).aplinfo.$get(),
    ).map((rows) =>
      rows.map((row) =>
        defined({
          file: asText(row.template) ?? '',
          architecture: asText(row.architecture),
          headline: asText(row.headline),
          section: asText(row.section),
        }),
      ),
    )
  }

  /** Starts a `download` task on the node; `POST /nodes/{node}/aplinfo`. */
  download(node: string, storage: string, file: string): ResultAsync<string, Failure> {
    return requestTask(`download ${file} to ${storage} on ${node}`, () =>
      this.api.nodes.$(node).aplinfo.$post({storage, template: file}),
    )
  }

  /** `GET /nodes/{node}/query-oci-repo-tags`, since 9.1. */
  ociTags(node: string, repository: string): ResultAsync<string[], Failure> {
    return requestAndParse(
      `list the tags of ${repository}`,
      () => this.oci(node)['query-oci-repo-tags'].$get({reference: repository}),
      z.array(z.string()),
    )
  }

  /**
   * Downloads an image as a container template; `POST …/oci-registry-pull`, since 9.1.
   * @param reference image with its tag
   * @param file name that ends with `.tar`, which the server would add otherwise
   * @returns the UPID of an `ociregistrypull` task
   */
  ociPull(node: string, storage: string, reference: string, file: string): ResultAsync<string, Failure> {
    return requestTask(`download the image ${reference} to ${storage} on ${node}`, () =>
      this.oci(node)
        .storage.$(storage)
        ['oci-registry-pull'].$post({reference, filename: file.replace(/\.tar$/, '')}),
    )
  }

  private oci(node: string): OciPaths {
    return this.api.nodes.$(node) as unknown as OciPaths
  }
}

/** Paths that are missing in the types of proxmox-api. */
interface OciPaths {
  readonly 'query-oci-repo-tags': {$get(query: {reference: string}): Promise<unknown>}
  readonly storage: {
    $(storage: string): {
      readonly 'oci-registry-pull': {$post(body: {reference: string; filename: string}): Promise<unknown>}
    }
  }
}
