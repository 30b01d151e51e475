import fs from 'node:fs'
import path from 'node:path'
import {err, ok, Result, ResultAsync} from 'neverthrow'
import type {Backup} from '../../domain/backup/backup.js'
import {fail, failure, type Failure} from '../../domain/failure.js'
import type {Pve} from '../../repositories/pve.js'
import {BackupFileService} from '../../services/backup/files.js'
import type {TaskResult} from '../../services/operation/plan.js'

/** The JSON output of a download from a backup. */
interface DownloadedFile extends TaskResult {
  readonly backup: string
  /** Full path in the backup. */
  readonly path: string
  /** Path of the local file. */
  readonly target: string
  /** True if the local file is a ZIP archive of a folder. */
  readonly isArchive: boolean
  /** Absent in a preview. */
  readonly sizeBytes?: number
}

interface DownloadPlan {
  readonly preview: DownloadedFile
  apply(): ResultAsync<DownloadedFile, Failure>
}

type Download = (onData: (chunk: Uint8Array) => void, signal: AbortSignal) => ResultAsync<number, Failure>

/**
 * Plans to download a file from Proxmox Backup Server, or a folder as `NAME.zip`. Fails with `already-exists`, or like
 * `BackupFileService.find`.
 * @param folder absolute path on this machine; it is created if needed
 */
export function planDownload(
  pve: Pve,
  backup: Backup,
  wanted: string,
  folder: string,
): ResultAsync<DownloadPlan, Failure> {
  const files = pve.service(BackupFileService)
  // The local name comes from the user's path, never from the backup.
  const normalized = path.posix.resolve('/', wanted)
  const name = path.basename(normalized)
  return files.find(backup, normalized).andThen((file) => {
    const isArchive = file.type === 'd'
    const target = path.join(folder, isArchive ? `${name}.zip` : name)
    const preview = {backup: backup.volume, path: file.path, target, isArchive}
    const download: Download = (onData, signal) => files.download(backup, file, {onData, signal})
    const apply = () => new ResultAsync(save(target, download)).map((sizeBytes) => ({...preview, sizeBytes}))
    return checkUnused(target).map(() => ({preview, apply}))
  })
}

export function downloadedText({isArchive, path: source, target}: DownloadedFile): string {
  return `${source} downloaded to ${target}${isArchive ? ' as a ZIP archive' : ''}`
}

/** Writes a download to a new file, which gets its name only when it is complete. Returns the bytes. */
async function save(target: string, download: Download): Promise<Result<number, Failure>> {
  let temporary: string | undefined
  try {
    fs.mkdirSync(path.dirname(target), {recursive: true})
    temporary = fs.mkdtempSync(path.join(path.dirname(target), '.homelab-'))
    const partial = path.join(temporary, 'download')
    // The listing has no permissions, and the file may be a secret.
    fs.writeFileSync(partial, '', {mode: 0o600})
    const writing = new AbortController()
    const downloaded = await download((chunk) => {
      try {
        fs.appendFileSync(partial, chunk)
      } catch (error) {
        writing.abort(error)
      }
    }, writing.signal)
    writing.signal.throwIfAborted()
    return downloaded.andThrough(() => checkUnused(target).map(() => fs.renameSync(partial, target)))
  } catch (error) {
    return err(unwritable(target, error))
  } finally {
    if (temporary !== undefined) fs.rmSync(temporary, {recursive: true, force: true})
  }
}

/** Fails with `already-exists` if the path is taken. */
export function checkUnused(target: string): Result<void, Failure> {
  // Unlike `existsSync`, this also finds a dangling link.
  if (Result.fromThrowable(() => fs.lstatSync(target))().isErr()) return ok()
  return fail('already-exists', `${target} already exists`, {hint: 'Choose another folder: --to DIR'})
}

/** Converts an error of the file system to `no-capacity` or `usage`. */
export function unwritable(target: string, error: unknown): Failure {
  const {code, message} = error as NodeJS.ErrnoException
  return failure(code === 'ENOSPC' ? 'no-capacity' : 'usage', `cannot write ${target}: ${code ?? message}`, {
    hint: 'Choose another folder: --to DIR',
  })
}
