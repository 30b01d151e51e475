import {err, ok, type Result} from 'neverthrow'
import type {Failure} from '../../domain/failure.js'
import {checksumIn} from '../../domain/file/checksum-file.js'
import type {Checksum} from '../../domain/file/image.js'
import {type CloudImage, officialImages} from '../../domain/template/image-catalog.js'
import {homelab, prose, sentences} from '../../domain/text/advice.js'
import {SimulatorRepository} from '../../repositories/shell/simulator.js'
import {Service} from '../service.js'

/** Reads the checksums that publishers provide with their images. Each list is downloaded only once. */
export class PublishedChecksums extends Service {
  private readonly lists = new Map<string, PromiseLike<Result<string, Failure>>>()

  /**
   * The current checksum of an image.
   * @returns the failure of the download, or `usage` if the list does not contain the file
   */
  async of({checksum, name, url}: CloudImage, signal?: AbortSignal): Promise<Result<Checksum, Failure>> {
    if (checksum.kind === 'value') return ok(checksum.checksum)

    const list = checksum.url
    const fetched = this.lists.get(list) ?? this.download(list, signal)
    this.lists.set(list, fetched)
    const text = await fetched
    if (text.isErr()) {
      const hint = prose`To set the checksum yourself: ${homelab`proxmox template build ${name} --checksum sha256:HASH`}`
      return err({...text.error, hint: sentences(text.error.hint, hint)})
    }

    const file = new URL(url).pathname.split('/').at(-1) ?? ''
    return checksumIn(text.value, [file, decodeURIComponent(file)], list, list.startsWith(`${url}.`))
  }

  /** A simulator only imitates the built-in images, so the checksums of their publishers would not match. */
  private download(list: string, signal?: AbortSignal): PromiseLike<Result<string, Failure>> {
    const isOfficial = officialImages().some(({checksum}) => checksum.kind === 'list' && checksum.url === list)
    if (isOfficial && this.pve.connection.isSimulator()) return this.pve.repository(SimulatorRepository).checksums(list)
    return this.pve.externalNetwork.fetchText(list, signal)
  }
}

/** Warnings about the source of a checksum. */
export function checksumWarnings({checksum}: CloudImage): string[] {
  return checksum.kind === 'list' && /^http:/i.test(checksum.url)
    ? [`${checksum.url} was read over plain HTTP and does not protect against tampering`]
    : []
}
