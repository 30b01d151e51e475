import {posix} from 'node:path'
import type {Element} from '@xmldom/xmldom'
import {err, ok, type Result, type ResultAsync} from 'neverthrow'
import {failure, type Failure} from '../../../domain/failure.js'
import type {Chunks} from '../../core/programs/streams.js'
import {ARCHIVE_END, extentsOf, readEntries, type Take, type TarEntry} from '../../core/programs/tar-entries.js'
import {toText} from '../../core/programs/tar-format.js'
import {absoluteName} from '../../core/programs/tar.js'
import {encodeEntry} from '../files/in-place/contents.js'
import {CONFIG_FOLDER, type DomainDisk, type Image} from './definition.js'
import {MAX_HEADER_BYTES, readQcow2Header, type Qcow2Header} from './qcow2.js'
import {parseDomain} from './xml.js'

const MAX_ENTRIES = 1000
const MAX_LINKS = 16

/** A regular file in a backup. */
interface ArchivedFile {
  /** The file's position in the archive. Unlike its path, this is safe to use in a file name. */
  readonly number: number
  readonly qcow2: Qcow2Header | undefined
}

/** A disk image in a backup that has been checked: its header refers to no file except its expected backing image. */
export interface ArchivedImage extends ArchivedFile {
  readonly format: 'qcow2' | 'raw'
}

/** The contents of a VM's tar archive, collected in one pass. All of this data is untrusted. */
export class DomainArchive {
  readonly files = new Map<string, ArchivedFile>()
  /** The paths of all entries in the VM's backup archive. */
  readonly paths = new Set<string>()
  readonly #links = new Map<string, string>()
  #definition: string | undefined

  /**
   * Streams a tar archive through, and records which files it contains. Throws if it is malformed.
   * @param convert returns the entry to write instead, or undefined to skip it
   */
  async *through(bytes: Chunks, convert: (entry: TarEntry, number: number) => TarEntry | undefined): Chunks {
    let number = 0
    for await (const {entry, take} of readEntries(bytes)) {
      if (++number > MAX_ENTRIES) throw new Error(`the backup of the VM has more than ${MAX_ENTRIES} files`)

      const start = Buffer.alloc(Math.min(entry.size, MAX_HEADER_BYTES))
      const converted = convert(entry, number)
      if (converted !== undefined) yield* encodeEntry(converted, withStartCopied(entry, take, start))

      this.#record(entry, number, start)
    }

    yield ARCHIVE_END
  }

  #record({link = '', path: stored, type}: TarEntry, number: number, start: Buffer): void {
    const path = toText(stored)
    if (this.paths.has(path)) return

    this.paths.add(path)
    if (type === 'link') this.#links.set(path, absoluteName(toText(link)))
    if (type === 'symlink') this.#links.set(path, posix.resolve(posix.dirname(path), toText(link)))
    if (type !== 'file') return

    this.files.set(path, {number, qcow2: readQcow2Header(start)})
    if (posix.dirname(path) === CONFIG_FOLDER && path.endsWith('.homelab')) this.#definition ??= start.toString()
  }

  /** Returns the VM's XML definition from the archive. Fails with `refused` if it is missing or malformed. */
  definition(): ResultAsync<Element, Failure> {
    const text = this.#definition
    const found = text === undefined ? err(unusable('the archive contains no VM definition')) : ok(text)
    return found.asyncAndThen(parseDomain)
  }

  /** Resolves a path through the symbolic links in the backup archive. Never accesses the host's filesystem. */
  resolve(path: string): string {
    let resolved = path
    for (let count = 0; count < MAX_LINKS; count++) resolved = this.#links.get(resolved) ?? resolved
    return resolved
  }

  /**
   * Returns a VM disk's image followed by its backing images. Fails with `refused` or `not-supported` if any of their
   * data is outside the backup archive.
   */
  chainOf({images, isOpenEnded}: Pick<DomainDisk, 'images' | 'isOpenEnded'>): Result<ArchivedImage[], Failure> {
    const chain: ArchivedImage[] = []
    const pending = [...images]
    // This loop appends each disk's backing image to `pending` while iterating, so that backing images are checked too.
    for (const image of pending) {
      const found = this.#image(image)
      if (found.isErr()) return err(found.error)
      if (chain.some(({number}) => number === found.value.number)) {
        return err(unusable(`the disk image ${image.path} is its own backing image`))
      }

      chain.push(found.value)
      const {backingFile, backingFormat} = (found.value.format === 'qcow2' && found.value.qcow2) || {}
      if (backingFile === undefined || !isOpenEnded || image !== pending.at(-1)) continue

      const path = posix.resolve(posix.dirname(image.path), backingFile)
      const probed = this.files.get(this.resolve(path))?.qcow2 === undefined ? 'raw' : 'qcow2'
      pending.push({path, format: backingFormat ?? probed})
    }

    return ok(chain)
  }

  #image({format, path}: Image): Result<ArchivedImage, Failure> {
    const file = this.files.get(this.resolve(path))
    if (file === undefined) return err(unusable(`the archive refers to ${path}, but does not contain that file`))
    if (format === 'raw') return ok({...file, format})
    // Reject other disk image formats, such as vmdk and qed. They can refer to other files in ways that are not checked
    // here.
    if (format !== 'qcow2') return err(unsupported(`${path} has the format ${format}, not raw or qcow2`))
    if (file.qcow2 === undefined) return err(unusable(`${path} is not a qcow2 image`))
    if (file.qcow2.hasDataFile) return err(unsupported(`the disk image ${path} has an external data file`))
    return file.qcow2.isEncrypted ? err(unsupported(`${path} is encrypted`)) : ok({...file, format})
  }
}

/** Returns the failure for a backup with an unexpected structure, which suggests that it was tampered with. */
export function unusable(reason: string): Failure {
  return failure('refused', `cannot restore the backup: ${reason}`, {
    hint: 'The backup may have been tampered with. To inspect it, restore it with --to DIR',
  })
}

export function unsupported(reason: string): Failure {
  return failure('not-supported', `cannot restore the backup as a new VM: ${reason}`, {
    hint: 'Use --in-place or --to DIR',
  })
}

/**
 * Wraps the reader of a tar entry so that it also copies the first bytes of the file into `start`. Sparse holes stay
 * zero.
 */
function withStartCopied(entry: TarEntry, take: Take, start: Buffer): Take {
  return async function* () {
    for (const [offset, length] of extentsOf(entry)) {
      let position = offset
      for await (const part of take(length)) {
        if (position < start.length) start.set(part.subarray(0, start.length - position), position)

        position += part.length
        yield part
      }
    }
  }
}
