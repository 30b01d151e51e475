import {err, ok, safeTry, type ResultAsync} from 'neverthrow'
import type {Backup} from '../../domain/backup/backup.js'
import {fail, type Failure} from '../../domain/failure.js'
import {homelab, prose} from '../../domain/text/advice.js'
import {BackupDownloadRepository, type DownloadOptions} from '../../repositories/storage/backup-download.js'
import {BackupRepository, type BackupFile} from '../../repositories/storage/backups.js'
import {Service} from '../service.js'
import {BackupChangeService} from './change.js'

export interface FoundFile extends BackupFile {
  /** The full path in the backup, which starts with a disk or archive. */
  readonly path: string
}

/** The deepest file systems are at `/DISK/lvm/GROUP/VOLUME`. */
const MAX_VOLUME_DEPTH = 4
/** A complete ZIP archive without a comment ends with a record of this size and signature. */
const ZIP_END_BYTES = 22
const ZIP_END_SIGNATURE = Buffer.from([0x50, 0x4b, 5, 6])

/** Finds and downloads single files in backups on Proxmox Backup Server. */
export class BackupFileService extends Service {
  private readonly backups = this.pve.repository(BackupRepository)

  /**
   * Finds a file or folder. Fails with `not-found`, with `usage` if several file systems have the path, and with
   * `not-supported` for other storages and for links and special files.
   * @param wanted a full path in the backup, or a path in any of its file systems
   */
  find(backup: Backup, wanted: string): ResultAsync<FoundFile, Failure> {
    const names = wanted.split('/').filter((name) => name !== '' && name !== '.')
    const browse = prose`To browse the backup: ${homelab`proxmox backup files ${backup.volume}`}`
    const unreadable: Failure[] = []
    const search = (entries: BackupFile[]): Promise<FoundFile[]> => this.search(backup, entries, names, unreadable)
    const top = this.pve.service(BackupChangeService).files(backup, '/')
    return safeTry(async function* () {
      if (names.length === 0) return fail('usage', 'missing the path of the file or folder to download', {hint: browse})

      const matches = await search(yield* top)
      const [found] = matches
      if (found === undefined) {
        const [failed] = unreadable
        if (failed !== undefined) {
          return err({...failed, message: `cannot find ${wanted}: ${failed.message}`, hint: browse})
        }

        return fail('not-found', `${backup.volume} does not contain ${wanted}`, {hint: browse})
      }

      if (matches.length > 1) {
        return fail('usage', `${wanted} exists in several file systems of ${backup.volume}`, {
          hint: `Use one of these paths: ${matches.map(({path}) => path).join(', ')}`,
        })
      }

      if (found.type === 'f' || found.type === 'd') return ok(found)
      return fail('not-supported', `cannot download ${wanted}: it is not a regular file or a folder`, {hint: browse})
    })
  }

  /**
   * Streams a file, or a folder as a ZIP archive, and returns the bytes. Fails with `check-failed` if data is missing,
   * or as soon as a file exceeds its listed size.
   */
  download(backup: Backup, file: FoundFile, options: DownloadOptions): ResultAsync<number, Failure> {
    // The size of a folder's archive is not known in advance.
    const maxBytes = file.type === 'd' ? Infinity : (file.sizeBytes ?? 0)
    const tooLarge = new AbortController()
    const signal = AbortSignal.any([tooLarge.signal, options.signal ?? tooLarge.signal])
    let bytes = 0
    let tail = Buffer.alloc(0)
    const onData = (chunk: Uint8Array): void => {
      bytes += chunk.length
      if (bytes > maxBytes) {
        tooLarge.abort()
        return
      }

      tail = Buffer.concat([tail, chunk.subarray(-ZIP_END_BYTES)]).subarray(-ZIP_END_BYTES)
      options.onData(chunk)
    }

    return this.pve
      .repository(BackupDownloadRepository)
      .download(backup, file.filepath, {onData, signal})
      .orElse((failed) => (tooLarge.signal.aborted ? ok() : err(failed)))
      .andThen(() => {
        if (tooLarge.signal.aborted) {
          return fail('check-failed', `the download of ${file.path} was stopped, because it exceeds the listed size`)
        }

        const isComplete = file.type === 'd' ? tail.indexOf(ZIP_END_SIGNATURE) === 0 : bytes === file.sizeBytes
        if (isComplete) return ok(bytes)
        return fail('check-failed', `the download of ${file.path} is incomplete, so ${backup.volume} may be damaged`, {
          hint: `Try an older backup. The cause is in the log of the pbs-download task on ${backup.node}`,
        })
      })
  }

  /**
   * Returns the entries at a path below `entries`, or below any disk, partition or archive among them.
   * @param unreadable receives the failed listings. They do not end the search, because a swap partition always fails.
   */
  private async search(
    backup: Backup,
    entries: readonly BackupFile[],
    names: readonly string[],
    unreadable: Failure[],
    parents: readonly string[] = [],
  ): Promise<FoundFile[]> {
    const [name, ...rest] = names
    const named = entries.find((entry) => entry.name === name)
    if (named !== undefined && rest.length === 0) return [{...named, path: ['', ...parents, named.name].join('/')}]

    const isVolume = ({type}: BackupFile): boolean =>
      parents.length === 0 || (type === 'v' && parents.length < MAX_VOLUME_DEPTH)
    const found: FoundFile[] = []
    for (const entry of named === undefined ? entries.filter(isVolume) : [named]) {
      if (entry.leaf) continue

      const listed = await this.backups.files(backup.node, backup.storage, backup.volume, entry.filepath)
      if (listed.isErr()) unreadable.push(listed.error)

      const remaining = entry === named ? rest : names
      found.push(...(await this.search(backup, listed.unwrapOr([]), remaining, unreadable, [...parents, entry.name])))
    }

    return found
  }
}
