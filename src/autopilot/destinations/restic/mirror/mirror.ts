import {createHash, type Hash} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'
import {pipeline} from 'node:stream/promises'
import {ok, ResultAsync, safeTry} from 'neverthrow'
import {fail, failure} from '../../../../domain/failure.js'
import type {Async, FileSet} from '../../../catalog/payload.js'
import {sha256Of, type Chunks} from '../../../programs/streams.js'
import {extentsOf, type Take, type TarEntry} from '../../../programs/tar-entries.js'
import type {ByteString} from '../../../programs/tar-format.js'
import {joinIndex, PackedList, unpack, type PackedFile} from './changes.js'
import {INDEX_FILE, readIndex, type IndexEntry} from './index-file.js'
import {mirrorTime, MirrorTree, REVISIONS} from './tree.js'

const ZEROS = Buffer.alloc(2 ** 16)
/** Memory limit for the file attributes received from a remote host. */
const MAX_METADATA_BYTES = 2 ** 28

/**
 * The metadata of the files fetched from the host, by path, as JSON to save memory. The value is undefined for a file
 * that has been deleted.
 */
type Fetched = ReadonlyMap<ByteString, {readonly json: string; readonly number: number} | undefined>

/**
 * The numbers of files that restic should report after backing up the staging folder. They are compared with restic's
 * summary to detect a wrong backup.
 */
export interface ExpectedFiles {
  /** Number of regular files in the snapshot, including the file that indexes them. */
  readonly files: number
  /**
   * Number of downloaded files in the staging folder, which restic should report as new or changed. The folder's other
   * files are empty placeholders that restic should skip.
   */
  readonly filled: number
  /**
   * False if another process has modified a downloaded file in the staging folder. restic might then have stored wrong
   * contents. Later backups would keep those contents, because they skip unchanged files.
   */
  isUntouched(): Async<boolean>
}

/**
 * A local staging folder that lets restic back up the files of another host. Only changed files are downloaded into it,
 * and they are emptied once restic has read them. Every other file is an empty placeholder with the right size and
 * modification time, so restic skips it as unchanged.
 * The folder is a cache, and can be rebuilt from the file index stored in each snapshot. Methods fail with
 * `not-supported` if the cache folder cannot hold the files.
 */
export class Mirror {
  /** The working directory of restic. */
  readonly root: string
  readonly #index: string
  readonly #incoming: string
  /**
   * Path of the file that records which restic snapshot the cached file index describes. It holds the snapshot's tree
   * ID.
   */
  readonly #state: string
  #checksum: string | undefined
  #hollow: (() => void) | undefined

  constructor(readonly folder: string) {
    this.root = path.join(folder, 'files')
    this.#index = path.join(this.root, INDEX_FILE)
    this.#incoming = path.join(folder, 'incoming')
    this.#state = path.join(folder, 'state')
  }

  /**
   * Creates the staging folder if needed. Returns the tree ID of the restic snapshot that matches the folder's cached
   * file index, or undefined if that is unknown.
   */
  open(): Async<string | undefined> {
    return this.#try(async () => {
      fs.mkdirSync(this.root, {recursive: true, mode: 0o700})
      fs.chmodSync(this.folder, 0o700)
      fs.rmSync(this.#incoming, {recursive: true, force: true})
      fs.mkdirSync(this.#incoming)
      this.#checksum = await sha256Of(this.readIndex()).catch(() => undefined)
      const [tree, checksum] = (await fs.promises.readFile(this.#state, 'utf8').catch(() => '')).split(' ')
      return checksum !== undefined && checksum === this.#checksum ? tree : undefined
    })
  }

  /** Records that the current index file describes the restic snapshot with this tree ID. */
  recordSnapshot(tree: string): Async<void> {
    return this.#try(() => fs.writeFileSync(this.#state, `${tree} ${this.#checksum}`))
  }

  readIndex(): Chunks {
    return fs.createReadStream(this.#index)
  }

  /** Replaces the staging folder's file index with the index from a restic snapshot. Throws filesystem errors. */
  async replaceIndex(chunks: Chunks | Iterable<Uint8Array>): Promise<void> {
    await pipeline(chunks, fs.createWriteStream(this.#index, {mode: 0o600}))
    this.#checksum = await sha256Of(this.readIndex())
  }

  freeBytes(): Async<number> {
    return this.#try(() => {
      const {bavail, bsize} = fs.statfsSync(this.folder)
      return bavail * bsize
    })
  }

  /** Returns the files that are new or have changed since the previous backup, according to its index file. */
  changedFiles(listing: PackedList, hasParent: boolean): Async<PackedList> {
    return this.#try(async () => {
      if (!hasParent) await this.replaceIndex([])
      const changed = new PackedList()
      await joinIndex(listing, readIndex(this.readIndex()), (file, stored) => {
        const {fingerprint} = unpack(file)
        if (fingerprint === undefined || fingerprint !== stored?.fingerprint) changed.push(file)
      })
      return changed
    })
  }

  /**
   * Downloads a batch of files from the host. They are first saved under numeric names, because the host's file names
   * are untrusted.
   */
  fetch(source: FileSet, batch: readonly PackedFile[], maxBytes: number): Async<[Fetched, readonly string[]]> {
    const fetched = new Map(batch.map((file) => [unpack(file).path, undefined as ReturnType<Fetched['get']>]))
    let count = 0
    let dataBytes = 0
    let metadataBytes = 0
    const save = async (entry: TarEntry, take: Take): Promise<void> => {
      const isExpected = fetched.has(entry.path) && fetched.get(entry.path) === undefined && entry.type !== 'link'
      if (!isExpected) throw new Error('the host sent a file that was not requested')
      dataBytes += entry.size
      if (dataBytes > maxBytes) throw new Error(`the files no longer fit in the free space of ${this.folder}`)
      const number = count++
      const sha256 = entry.type === 'file' ? await saveFile(this.#incomingFile(number), entry, take) : undefined
      const json = JSON.stringify({...entry, sha256})
      metadataBytes += json.length
      if (metadataBytes > MAX_METADATA_BYTES) throw new Error('the attributes of the files are too large to store')
      fetched.set(entry.path, {json, number})
    }

    return safeTry(async function* () {
      const warnings = batch.length === 0 ? [] : yield* source.read([...fetched.keys()], save)
      const missing = count === batch.length ? [] : batch.map(unpack).filter((file) => !fetched.get(file.path))
      // A requested file might have been deleted during the backup, so accept a missing file if tar printed a warning.
      // Never accept a missing temporary copy of a database, because nothing deletes those copies.
      if (missing.some(({fingerprint}) => warnings.length === 0 || fingerprint === undefined))
        return fail('check-failed', 'the archive is incomplete: tar did not send all files')
      return ok<[Fetched, readonly string[]]>([fetched, warnings])
    })
  }

  /**
   * Updates the staging folder and its index file with the fetched files. A changed file that was not fetched yet keeps
   * its old version.
   */
  update(listing: PackedList, fetched: Fetched, warnings: readonly string[]): Async<ExpectedFiles> {
    // tar pads a file with zeros if it cannot read all of it. If that happened to any file, store no fingerprints for
    // this download, so that the next backup downloads the same files again.
    const mayBePadded = warnings.some((warning) => warning.includes('padding with zeros'))
    return this.#try(async () => {
      const tree = new MirrorTree(this.root)
      const index = new LineWriter(path.join(this.#incoming, 'index'))
      const filled: string[] = []
      let files = 1
      this.#hollow = () => {
        for (const line of filled) tree.replaceWithPlaceholder(JSON.parse(line) as IndexEntry)
      }

      await joinIndex(listing, readIndex(this.readIndex()), (file, stored) => {
        const {fingerprint: listed, inode, path: name} = unpack(file)
        const fingerprint = mayBePadded ? undefined : listed
        const received = fetched.get(name)
        const fresh = received && withRevision({...(JSON.parse(received.json) as IndexEntry), fingerprint}, stored)
        const entry = fetched.has(name) ? fresh : stored
        if (entry === undefined) return
        const contents = received && entry.type === 'file' ? this.#incomingFile(received.number) : undefined
        const line = JSON.stringify(entry.inode === inode ? entry : {...entry, inode})
        tree.add(entry, contents)
        index.write(line)
        if (entry.type === 'file') files++
        if (contents !== undefined) filled.push(line)
      })
      tree.finish()

      const checksum = index.end()
      const isChanged = checksum !== this.#checksum
      if (isChanged) fs.renameSync(index.file, this.#index)
      else fs.rmSync(index.file)
      // restic detects changed files by their modification time, so derive the index file's time from its checksum. The
      // time then changes only with the contents, even if the staging folder is rebuilt.
      const time = Number.parseInt(checksum.slice(0, 7), 16)
      if (fs.statSync(this.#index).mtimeMs !== time * 1000) fs.utimesSync(this.#index, time, time)
      this.#checksum = checksum
      const written = [INDEX_FILE, ...filled.map((line) => (JSON.parse(line) as IndexEntry).path)]
      const times = written.map((name) => tree.changeTime(name))
      const isUntouched = () => this.#try(() => written.every((name, at) => tree.changeTime(name) === times[at]))
      return {files, filled: filled.length + Number(isChanged), isUntouched}
    })
  }

  /**
   * Frees disk space by replacing the fetched files with empty placeholders. Errors are ignored, because the next
   * backup cleans up what is left.
   */
  async release(): Promise<void> {
    await this.#try(() => this.#hollow?.())
    this.#hollow = undefined
    await this.#try(() => {
      for (const name of fs.readdirSync(this.#incoming)) fs.rmSync(path.join(this.#incoming, name))
    })
  }

  /** Deletes the staging folder. Never fails. */
  async remove(): Promise<void> {
    await this.#try(() => fs.rmSync(this.folder, {recursive: true, force: true}))
  }

  #incomingFile(number: number): string {
    return `${this.#incoming}/${number}`
  }

  #try<T>(operation: () => Promise<T> | T): Async<T> {
    return ResultAsync.fromPromise(Promise.resolve().then(operation), (error) => {
      const {code, message} = error as NodeJS.ErrnoException
      return failure('not-supported', `cannot store the downloaded files in ${this.folder}: ${code ?? message}`)
    })
  }
}

/**
 * Increments the revision number of a downloaded file whose size and modification time are unchanged. The revision
 * slightly shifts the file's time in the staging folder, so that restic does not skip the file as unchanged.
 */
function withRevision(entry: IndexEntry, stored: IndexEntry | undefined): IndexEntry {
  const looksUnchanged = stored?.size === entry.size && Math.floor(mirrorTime(stored)) === mirrorTime(entry)
  return looksUnchanged && entry.type === 'file'
    ? {...entry, revision: ((stored.revision ?? 0) + 1) % REVISIONS}
    : entry
}

/** Saves the contents of a tar entry as a new file, and returns their SHA-256. */
async function saveFile(file: string, entry: TarEntry, take: Take): Promise<string> {
  const hash = createHash('sha256')
  const descriptor = fs.openSync(file, 'wx', 0o600)
  try {
    let position = 0
    for (const [offset, length] of extentsOf(entry)) {
      hashZeros(hash, offset - position)
      position = offset
      for await (const chunk of take(length)) {
        hash.update(chunk)
        for (let done = 0; done < chunk.length;)
          done += fs.writeSync(descriptor, chunk, done, chunk.length - done, position + done)
        position += chunk.length
      }
    }

    hashZeros(hash, entry.size - position)
    if (entry.extents !== undefined) fs.ftruncateSync(descriptor, entry.size)
    return hash.digest('hex')
  } finally {
    fs.closeSync(descriptor)
  }
}

function hashZeros(hash: Hash, length: number): void {
  for (let left = length; left > 0; left -= ZEROS.length) hash.update(ZEROS.subarray(0, left))
}

/** Writes lines to a new file, and buffers them to reduce the number of writes. */
class LineWriter {
  readonly #hash = createHash('sha256')
  #pending = ''

  constructor(readonly file: string) {}

  write(line: ByteString): void {
    this.#pending += `${line}\n`
    if (this.#pending.length > 2 ** 16) this.#flush()
  }

  /** Writes the remaining buffered lines, and returns the file's SHA-256. */
  end(): string {
    this.#flush()
    return this.#hash.digest('hex')
  }

  #flush(): void {
    const bytes = Buffer.from(this.#pending, 'latin1')
    fs.appendFileSync(this.file, bytes, {mode: 0o600})
    this.#hash.update(bytes)
    this.#pending = ''
  }
}
