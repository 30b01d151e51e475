import {createHash, randomUUID} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'
import {deflateRawSync, inflateRawSync} from 'node:zlib'
import type {ResultAsync} from 'neverthrow'
import {replaceFile} from '../../../../config/replace-file.js'
import type {Failure} from '../../../../domain/failure.js'
import type {Autopilot} from '../../../core/autopilot.js'
import type {BackupPart} from '../../../core/drivers/restorer.js'
import {addressOf} from '../../../core/programs/remote-host.js'
import type {ByteString} from '../../../core/programs/tar-format.js'
import {storedName, type ServiceSettings} from '../../../core/settings/settings.js'
import type {Backup} from '../../../core/state/catalog-records.js'
import {tryFiles} from '../unpack.js'
import type {Attributes, RestoreScope, Tree} from './tree.js'

const KEPT_RESTORES = 10
const BATCH_SIZE = 1000
/**
 * Matches the files that record how to undo a restore attempt, such as `000002.done.json`. Captures the attempt number,
 * and `done` or `open` (unfinished).
 */
const FILE_NAME = /^(\d{6})\.(open|done)\.json$/

/** A record of the changes that one attempt at an in-place restore is about to make, so that they can be undone. */
export interface JournalEntry {
  /** The ID of this restore attempt. It also names the folders into which replaced files are moved. */
  readonly id: string
  readonly backup: Backup
  readonly part?: BackupPart | undefined
  /** The folders of the service on the host. */
  readonly paths: readonly string[]
  /** The paths inside `paths` that the restore kept. Other containers may go on writing there during an undo. */
  readonly kept?: readonly string[] | undefined
  readonly scope: RestoreScope
  /** The folders into which the restore moves the files that it replaces. */
  readonly stores: readonly ByteString[]
  /** Each path that the restore moves aside, and its new location. */
  readonly displaced: readonly (readonly [from: ByteString, to: ByteString])[]
  /** The compressed list of paths that existed before this restore attempt. See `PackedPaths`. */
  readonly listing: readonly string[]
  /**
   * The service's metadata files from before the restore, such as its container definitions. Absent if the service did
   * not exist.
   */
  readonly description?: readonly (readonly [name: string, text: string])[] | undefined
}

type ListedPath = Partial<Attributes> & {readonly path: ByteString; readonly type: string}

/** A list of file paths, kept compressed to save memory. */
export class PackedPaths {
  readonly #blocks: string[] = []
  #batch: ListedPath[] = []

  add(entry: ListedPath): void {
    if (this.#batch.push(entry) >= BATCH_SIZE) this.#flush()
  }

  blocks(): string[] {
    this.#flush()
    return this.#blocks
  }

  #flush(): void {
    this.#blocks.push(deflateRawSync(JSON.stringify(this.#batch), {level: 1}).toString('base64'))
    this.#batch = []
  }
}

/** Returns the list of the service's files and folders that was recorded before a restore attempt changed them. */
export function treeBefore({listing}: JournalEntry): Tree {
  const tree: Tree = new Map()
  for (const block of listing) {
    const entries = JSON.parse(inflateRawSync(Buffer.from(block, 'base64')).toString()) as ListedPath[]
    for (const {path: file, ...wanted} of entries) tree.set(file, {...wanted, state: 'missing'})
  }

  return tree
}

export function journalFolder(stateFolder: string | undefined): string | undefined {
  return stateFolder === undefined ? undefined : path.join(stateFolder, 'restores')
}

/**
 * Records the in-place restores of one service, so that they can be undone. The records are kept outside the service's
 * folders, so that the service cannot tamper with them. All methods fail with `task-failed` or `no-capacity`.
 */
export class Journal {
  readonly #folder: string | undefined

  constructor({installation, settings}: Autopilot, service: ServiceSettings) {
    const parent = journalFolder(installation.stateFolder)
    const owner = createHash('sha256')
      .update(`${settings.file} ${addressOf(service.host)}`)
      .digest('hex')
    this.#folder = parent && path.join(parent, `${encodeURIComponent(storedName(service))}-${owner.slice(0, 8)}`)
  }

  /**
   * Returns the restore attempts that `--undo` has to revert, oldest first: the latest one, and any interrupted ones
   * directly before it.
   */
  latest(): ResultAsync<JournalEntry[], Failure> {
    return tryFiles('read the record of the last restore', () => this.#latestFiles().map((file) => readAttempt(file)))
  }

  /** Returns the interrupted restore attempts since the last complete restore, oldest first. */
  interrupted(): ResultAsync<JournalEntry[], Failure> {
    return tryFiles('read the record of the last restore', () => {
      const files = this.#latestFiles()
      return files.some((file) => isDone(file)) ? [] : files.map((file) => readAttempt(file))
    })
  }

  /** Records an attempt at a restore, before the attempt changes anything. */
  add(attempt: JournalEntry): ResultAsync<void, Failure> {
    return tryFiles('record the restore', () => {
      if (this.#folder === undefined) throw new Error('the autopilot has no state folder')

      fs.mkdirSync(this.#folder, {recursive: true, mode: 0o700})
      const number = Number.parseInt(path.basename(this.#files().at(-1) ?? '0'), 10) + 1
      const file = path.join(this.#folder, `${String(number).padStart(6, '0')}.open.json`)
      replaceFile(file, JSON.stringify(attempt), randomUUID())
    })
  }

  /** Records that the latest restore is complete, and deletes the records of old restores. */
  complete(): ResultAsync<void, Failure> {
    return tryFiles('record the restore', () => {
      const last = this.#files().at(-1)
      if (last !== undefined) fs.renameSync(last, last.replace(/open\.json$/, 'done.json'))

      const files = this.#files()
      const expired = files.filter((file) => isDone(file)).at(-KEPT_RESTORES - 1) ?? ''
      for (const file of files) if (file <= expired) fs.rmSync(file)
    })
  }

  /** Deletes the record of the latest restore attempt. */
  removeLast(): ResultAsync<void, Failure> {
    return tryFiles('record the undo', () => fs.rmSync(this.#files().at(-1)!))
  }

  #latestFiles(): string[] {
    const files = this.#files()
    return files.slice(files.slice(0, -1).findLastIndex((file) => isDone(file)) + 1)
  }

  #files(): string[] {
    const folder = this.#folder
    if (folder === undefined || !fs.existsSync(folder)) return []

    const names = fs.readdirSync(folder).filter((name) => FILE_NAME.test(name))
    return names.sort().map((name) => path.join(folder, name))
  }
}

function isDone(file: string): boolean {
  return file.endsWith('.done.json')
}

function readAttempt(file: string): JournalEntry {
  return JSON.parse(fs.readFileSync(file, 'utf8')) as JournalEntry
}
