import {randomBytes} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'
import {Result, ResultAsync} from 'neverthrow'
import {freeBytes} from '../../../config/process/disk-space.js'
import {compact} from '../../../domain/compact.js'
import {failure, type Failure} from '../../../domain/failure.js'
import {ignoreFailure} from '../../../domain/minor-failure.js'
import {sha256Of} from '../../core/programs/streams.js'
import type {BackupSettings} from '../../core/settings/settings.js'
import {codeOf, SharedFolder, UnexpectedEntry} from '../shared-folder.js'

/** The filler file that reserves disk space for `restic prune`. restic ignores this file. */
const RESERVE = 'homelab.reserve'
const LOCKS_BYTES = 2 ** 16

/** A restic pack, index or snapshot file. Its name is the SHA-256 of its contents. */
export interface StoredFile {
  readonly id: string
  readonly kind: 'data' | 'index' | 'snapshots'
}

interface ScannedFile extends StoredFile {
  /** The ctime in ms, by the clock of the file's filesystem. Unlike the modification time, programs cannot set it. */
  readonly changedAt: number
  readonly sizeBytes: number
}

/** Direct access to a repository on this machine. Filesystem errors fail with `task-failed`. */
export class RepositoryFolder {
  /**
   * Use `RepositoryFolder.of` to create an instance.
   * @param root the destination's top folder, which contains the file that identifies its disk
   */
  private constructor(
    readonly root: string,
    private readonly subfolders: readonly string[],
  ) {}

  /** Returns the folder of a local repository, or undefined for a remote repository. */
  static of({repository, root}: BackupSettings): RepositoryFolder | undefined {
    if (repository !== undefined) return path.isAbsolute(repository) ? new RepositoryFolder(repository, []) : undefined
    return root === undefined ? undefined : new RepositoryFolder(root, ['restic'])
  }

  get path(): string {
    return path.join(this.root, ...this.subfolders)
  }

  /** Opens the repository's folder or a subfolder. Throws filesystem errors, and returns undefined if it does not exist. */
  within<T>(subfolders: readonly string[], use: (folder: SharedFolder) => T): T | undefined {
    return SharedFolder.open(this.root, ...this.subfolders, ...subfolders)?.closeAfter(use)
  }

  /** Opens the repository's folder or a subfolder, and creates it if it does not exist. */
  creating<T>(subfolders: readonly string[], use: (folder: SharedFolder) => T): T {
    return SharedFolder.create(this.root, ...this.subfolders, ...subfolders).closeAfter(use)
  }

  hasRepository(): Result<boolean, Failure> {
    return this.attempt('read', () => this.within([], (folder) => folder.stat('config')) !== undefined)
  }

  /**
   * False if the repository's disk is full or read-only. Restores must not require a writable disk: they are most
   * needed when a disk is failing, and Linux remounts such a disk as read-only.
   */
  isWritable(): boolean {
    try {
      fs.accessSync(this.path, fs.constants.W_OK)
      return freeBytes(this.path) !== 0
    } catch {
      return false
    }
  }

  /**
   * Reserves disk space with a filler file. `restic prune` cannot run on a full disk, so deleting this file makes space
   * for it.
   */
  keepReserve(): void {
    const reserved = this.attempt('write to', () => {
      const neededBytes = this.filesIn('index').reduce((sum, {sizeBytes}) => sum + sizeBytes, LOCKS_BYTES)
      this.within([], (folder) => {
        if ((folder.stat(RESERVE)?.size ?? 0) >= neededBytes) return

        // Pruning needs free space, so reserve some with a filler file. Random data keeps the filesystem from
        // compressing it. Its size is twice what is needed now, to allow for growth.
        folder.replaceText(RESERVE, randomBytes(Math.ceil(1.5 * neededBytes)).toString('base64'))
      })
    })
    ignoreFailure(reserved, 'the backup itself might still fit')
  }

  releaseReserve(): void {
    const removed = this.attempt('write to', () => this.within([], (folder) => folder.remove(RESERVE)))
    ignoreFailure(removed, 'restic reports it if space is still missing')
  }

  scan(): Result<ScannedFile[], Failure> {
    return this.attempt('read', () => {
      const packs = this.within(['data'], (data) => {
        const prefixes = data.names().filter((name) => /^[\da-f]{2}$/.test(name))
        return prefixes.flatMap(
          (prefix) => data.openSubfolder(prefix)?.closeAfter((folder) => scanFolder(folder, 'data', prefix)) ?? [],
        )
      })
      return [...(packs ?? []), ...this.filesIn('index'), ...this.filesIn('snapshots')]
    })
  }

  /** Returns a map from each restic snapshot ID to the ctime of its file, in ms since 1970. */
  snapshotFiles(): Result<Map<string, number>, Failure> {
    return this.attempt('read', () => new Map(this.filesIn('snapshots').map(({changedAt, id}) => [id, changedAt])))
  }

  /**
   * Verifies repository files by reading them from the disk, and returns the damaged ones. Files that another process
   * has pruned are skipped.
   */
  findDamaged(files: readonly StoredFile[]): ResultAsync<StoredFile[], Failure> {
    const findAll = async (): Promise<StoredFile[]> => {
      const damaged: StoredFile[] = []
      for (const file of files) if (await this.isDamaged(file)) damaged.push(file)
      return damaged
    }

    return ResultAsync.fromPromise(findAll(), (error) => this.failure('read', error))
  }

  /**
   * Evicts files from the page cache, so that restic reads them from the disk. Errors are left for restic to report.
   */
  async dropCache(files: readonly StoredFile[]): Promise<void> {
    for (const file of files) await this.withFile(file, (folder) => folder.dropCache(file.id)).catch(() => {})
  }

  private filesIn(kind: 'index' | 'snapshots'): ScannedFile[] {
    return this.within([kind], (folder) => scanFolder(folder, kind)) ?? []
  }

  private async isDamaged(file: StoredFile): Promise<boolean> {
    try {
      const checksum = await this.withFile(file, (folder) => sha256Of(folder.read(file.id, {fromMedium: true})))
      return checksum !== undefined && checksum !== file.id
    } catch (error) {
      // An I/O error, for example from a bad sector, counts as damage to the file. A disconnected disk can cause the
      // same error, but the caller detects that by checking that the disk is still mounted.
      if (codeOf(error) === 'EIO' || error instanceof UnexpectedEntry) return true
      if (codeOf(error) === 'ENOENT') return false

      throw error
    }
  }

  private async withFile<T>(file: StoredFile, use: (folder: SharedFolder) => Promise<T>): Promise<T | undefined> {
    const folder = SharedFolder.open(this.root, ...this.subfolders, ...foldersOf(file))
    return folder && use(folder).finally(() => folder.close())
  }

  private attempt<T>(action: string, work: () => T): Result<T, Failure> {
    return Result.fromThrowable(work, (error) => this.failure(action, error))()
  }

  private failure(action: string, error: unknown): Failure {
    return failure('task-failed', `cannot ${action} ${this.path}: ${(error as Error).message}`)
  }
}

function scanFolder(folder: SharedFolder, kind: StoredFile['kind'], prefix = ''): ScannedFile[] {
  const ids = folder.names().filter((id) => /^[\da-f]{64}$/.test(id) && id.startsWith(prefix))
  const files = ids.map((id) => {
    const stats = folder.stat(id)
    return stats && {id, kind, changedAt: stats.ctimeMs, sizeBytes: stats.size}
  })
  return compact(files)
}

function foldersOf({id, kind}: StoredFile): string[] {
  return kind === 'data' ? [kind, id.slice(0, 2)] : [kind]
}
