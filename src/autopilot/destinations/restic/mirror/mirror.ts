import {createHash} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'
import {pipeline} from 'node:stream/promises'
import {okAsync, ResultAsync} from 'neverthrow'
import {diskSpace, type DiskSpace} from '../../../../config/process/disk-space.js'
import {failure, type Failure} from '../../../../domain/failure.js'
import {ignoreFailure} from '../../../../domain/minor-failure.js'
import type {FileSet, Sink} from '../../../core/drivers/payload.js'
import {hashHole} from '../../../core/programs/holes.js'
import {measure, sha256Of, type Chunks} from '../../../core/programs/streams.js'
import {extentsOf, type Take, type TarEntry} from '../../../core/programs/tar-entries.js'
import type {ByteString} from '../../../core/programs/tar-format.js'
import {WORK_FOLDER_HINT} from '../../../core/work-folder.js'
import {reportsPadding} from '../../../platforms/files/tar-messages.js'
import {joinIndex, PackedList, unpack, type PackedFile} from './changes.js'
import {INDEX_FILE, indexBatches, toIndexEntry, type IndexEntry} from './index-file.js'
import {mirrorTime, MirrorTree, REVISIONS} from './tree.js'

const NEWLINE = 0x0a
/** Maximum total size of the file metadata fetched from a remote host, which is held in memory. */
const MAX_METADATA_BYTES = 2 ** 28

/**
 * The metadata of the files fetched from the host, by path, as JSON to save memory. The value is undefined for a file
 * that has been deleted.
 */
type Fetched = Map<ByteString, {readonly json: string; readonly number: number} | undefined>

/**
 * The file counts that restic should report after backing up the staging folder. Different counts mean that the
 * snapshot may have wrong contents.
 */
export interface ExpectedFiles {
  /** Number of regular files in the snapshot, including the file that indexes them. */
  readonly files: number
  /**
   * Number of files that were downloaded from the remote host for this backup. restic should report this many as new or
   * changed.
   */
  readonly filled: number
  /**
   * True if no other process has modified the files that were downloaded for this backup. Otherwise restic may have
   * stored wrong contents, and later incremental backups would inherit them.
   */
  isUntouched(): ResultAsync<boolean, Failure>
}

/**
 * A local staging folder for a remote host's files, because restic can back up only local files. Only changed files are
 * downloaded. Unchanged files are empty placeholders with the original size and modification time, so restic skips
 * them.
 * Methods fail with `not-supported` if the folder cannot hold the files.
 */
export class Mirror {
  #folder: string
  #checksum: string | undefined
  #hollow: (() => void) | undefined

  constructor(folder: string) {
    this.#folder = folder
  }

  get folder(): string {
    return this.#folder
  }

  /** The working directory of restic. */
  get root(): string {
    return path.join(this.folder, 'files')
  }

  get #index(): string {
    return path.join(this.root, INDEX_FILE)
  }

  get #incoming(): string {
    return path.join(this.folder, 'incoming')
  }

  /** Path of a file that records which restic snapshot this local mirror matches. It holds the snapshot's tree ID. */
  get #state(): string {
    return path.join(this.folder, 'state')
  }

  /**
   * Creates the staging folder if needed. Returns the tree ID of the last snapshot that was made of it, if any, and
   * whether the local index is still that snapshot's.
   */
  open(): ResultAsync<{readonly tree: string | undefined; readonly hasIndex: boolean}, Failure> {
    return this.#try(async () => {
      this.#create()
      this.#checksum = await sha256Of(this.readIndex()).catch(() => undefined)
      const {checksum, tree} = await this.#readState()
      return {tree, hasIndex: checksum !== undefined && checksum === this.#checksum}
    })
  }

  /** Moves the mirror between two batches. Only its index and state are copied, and `update` recreates the rest. */
  moveTo(folder: string): ResultAsync<void, Failure> {
    const old = new Mirror(this.folder)
    this.#folder = folder
    return this.#try(async () => {
      try {
        this.#create()
        if (fs.existsSync(old.#index)) fs.copyFileSync(old.#index, this.#index)
        if (fs.existsSync(old.#state)) fs.copyFileSync(old.#state, this.#state)
      } finally {
        await old.remove()
      }
    })
  }

  /**
   * Records which restic snapshot the locally cached file list belongs to.
   * @param tree the snapshot's tree ID
   */
  recordSnapshot(tree: string): ResultAsync<void, Failure> {
    return this.#try(() => fs.writeFileSync(this.#state, `${tree} ${this.#checksum}`))
  }

  async #readState(): Promise<{tree: string | undefined; checksum: string | undefined}> {
    const text = await fs.promises.readFile(this.#state, 'utf8').catch(() => '')
    const [tree, checksum] = text.split(' ')
    return {tree, checksum}
  }

  readIndex(): Chunks {
    return fs.createReadStream(this.#index)
  }

  /**
   * Passes the local index to `sink`, if the last snapshot of the mirror has this tree ID. Returns true only if `sink`
   * has received exactly that snapshot's index. A backup may change the file meanwhile, so it is checked as it is read.
   */
  async readIndexOf(tree: string, sink: Sink): Promise<boolean> {
    const state = await this.#readState()
    if (state.tree !== tree) return false

    const read = await this.#try(() => measure(this.readIndex(), sink))
    return read.isOk() && read.value.sha256 === state.checksum
  }

  /**
   * Overwrites the local list of backed-up files with the list stored in a restic snapshot. Throws filesystem errors.
   */
  async replaceIndex(chunks: Chunks | Iterable<Uint8Array>): Promise<void> {
    await pipeline(chunks, fs.createWriteStream(this.#index, {mode: 0o600}))
    this.#checksum = await sha256Of(this.readIndex())
  }

  /** Returns the number of files and folders in the index, or 0 if it cannot be read. */
  countEntries(): Promise<number> {
    return this.#try(async () => {
      let lines = 0
      for await (const chunk of this.readIndex()) {
        for (let at = chunk.indexOf(NEWLINE); at >= 0; at = chunk.indexOf(NEWLINE, at + 1)) lines++
      }

      return lines
    }).unwrapOr(0)
  }

  freeSpace(): ResultAsync<DiskSpace, Failure> {
    return this.#try(() => diskSpace(this.folder))
  }

  /** Returns the files in `listing` that are new or have changed since the previous backup. */
  changedFiles(listing: PackedList, hasParent: boolean): ResultAsync<PackedList, Failure> {
    return this.#try(async () => {
      if (!hasParent) await this.replaceIndex([])

      const changed = new PackedList()
      await joinIndex(listing, indexBatches(this.readIndex()), (file, stored) => {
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
  fetch(
    source: FileSet,
    batch: readonly PackedFile[],
    maxBytes: number,
  ): ResultAsync<[Fetched, readonly string[]], Failure> {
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
      const json = JSON.stringify(toIndexEntry(entry, sha256))
      metadataBytes += json.length
      if (metadataBytes > MAX_METADATA_BYTES) throw new Error('the attributes of the files are too large to store')

      fetched.set(entry.path, {json, number})
    }

    const read = batch.length === 0 ? okAsync([]) : source.read([...fetched.keys()], save)
    return read.map((warnings) => [fetched, warnings])
  }

  /**
   * Puts the downloaded files into the local folder that restic backs up, and updates that folder's file list. Files
   * that are still waiting to be downloaded keep their old version.
   * @param fetched is emptied to save memory
   */
  update(listing: PackedList, fetched: Fetched, warnings: readonly string[]): ResultAsync<ExpectedFiles, Failure> {
    // tar pads a file with zeros if it cannot read all of it. In that case, do not record any of the downloaded files
    // as up to date, so that the next backup fetches them again.
    const mayBePadded = warnings.some((warning) => reportsPadding(warning))
    return this.#try(async () => {
      const tree = new MirrorTree(this.root)
      const index = new LineWriter(path.join(this.#incoming, 'index'))
      const filled: string[] = []
      let files = 1
      this.#hollow = () => {
        for (const line of filled) tree.replaceWithPlaceholder(JSON.parse(line) as IndexEntry)
      }

      await joinIndex(listing, indexBatches(this.readIndex()), (file, stored) => {
        const {fingerprint: listed, inode, path: name} = unpack(file)
        const fingerprint = mayBePadded ? undefined : listed
        const received = fetched.get(name)
        const fresh = received && withRevision({...(JSON.parse(received.json) as IndexEntry), fingerprint}, stored)
        const entry = fetched.has(name) ? fresh : stored
        fetched.delete(name)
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

      // restic rereads a file when its modification time changes. Derive this file's time from its checksum, so that
      // restic rereads it only when its contents change.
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
   * Frees disk space after a backup, by replacing the local copies of the host's files with empty placeholders.
   */
  async release(): Promise<void> {
    ignoreFailure(await this.#try(() => this.#hollow?.()), 'the next backup cleans up too')
    this.#hollow = undefined
    const emptied = await this.#try(() => {
      for (const name of fs.readdirSync(this.#incoming)) fs.rmSync(path.join(this.#incoming, name))
    })
    ignoreFailure(emptied, 'the next backup cleans up too')
  }

  /** Deletes the staging folder. Never fails. */
  async remove(): Promise<void> {
    const removed = await this.#try(() => fs.rmSync(this.folder, {recursive: true, force: true}))
    ignoreFailure(removed, 'the folder is only a cache')
  }

  #create(): void {
    fs.mkdirSync(this.root, {recursive: true, mode: 0o700})
    fs.chmodSync(this.folder, 0o700)
    fs.rmSync(this.#incoming, {recursive: true, force: true})
    fs.mkdirSync(this.#incoming)
  }

  #incomingFile(number: number): string {
    return `${this.#incoming}/${number}`
  }

  #try<T>(operation: () => Promise<T> | T): ResultAsync<T, Failure> {
    return ResultAsync.fromPromise(Promise.resolve().then(operation), (error) => {
      const {code, message} = error as NodeJS.ErrnoException
      const advice = code === 'ENOSPC' || code === 'EDQUOT' ? {hint: WORK_FOLDER_HINT} : {}
      return failure('not-supported', `cannot store the downloaded files in ${this.folder}: ${code ?? message}`, advice)
    })
  }
}

/**
 * Makes restic read a changed file whose size and modification time stayed the same. Incrementing `revision` gives the
 * local copy a slightly different modification time.
 */
function withRevision(entry: IndexEntry, stored: IndexEntry | undefined): IndexEntry {
  const hasSameSizeAndTime = stored?.size === entry.size && Math.floor(mirrorTime(stored)) === mirrorTime(entry)
  return hasSameSizeAndTime && entry.type === 'file'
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
      await hashHole(hash, offset - position)
      position = offset
      for await (const chunk of take(length)) {
        hash.update(chunk)
        for (let done = 0; done < chunk.length;) {
          done += fs.writeSync(descriptor, chunk, done, chunk.length - done, position + done)
        }

        position += chunk.length
      }
    }

    await hashHole(hash, entry.size - position)
    if (entry.extents !== undefined) fs.ftruncateSync(descriptor, entry.size)
    return hash.digest('hex')
  } finally {
    fs.closeSync(descriptor)
  }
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
