import path from 'node:path'
import {err, ResultAsync, type Result} from 'neverthrow'
import {failure, type Failure} from '../../../domain/failure.js'
import type {Autopilot} from '../../core/autopilot.js'
import {storedName} from '../../core/settings/settings.js'
import type {BackupTarget} from '../../core/settings/target.js'
import type {MarkedFolder} from '../marker.js'
import {codeOf, SharedFolder} from '../shared-folder.js'

/** The folder that holds one service's backup archives. Its disk has already been verified as the expected one. */
export interface ServiceFolder {
  readonly root: string
  readonly target: BackupTarget
  readonly disk: MarkedFolder
  readonly autopilot: Autopilot
}

/** Wraps a `Failure` in an `Error`, because a byte stream can report failures only by throwing. */
export class StreamFailure extends Error {
  constructor(readonly failure: Failure) {
    super(failure.message)
  }
}

export function folderAddressOf({root, target}: Pick<ServiceFolder, 'root' | 'target'>): string {
  return path.join(root, storedName(target.service))
}

/**
 * Opens the service's backup folder, passes it to `use`, and closes it afterwards. Passes undefined if the folder does
 * not exist.
 */
export async function withFolder<T>(
  {root, target}: ServiceFolder,
  use: (folder: SharedFolder | undefined) => Promise<T> | T,
): Promise<T> {
  const folder = SharedFolder.open(root, storedName(target.service))
  try {
    return await use(folder)
  } finally {
    folder?.close()
  }
}

/** Runs file operations in a backup folder, and converts any thrown filesystem error to a failure. */
export function tryInFolder<T>(
  at: ServiceFolder,
  action: 'read' | 'write to',
  work: () => Promise<T> | T,
): ResultAsync<T, Failure> {
  return ResultAsync.fromThrowable(async () => work())().orElse((error) => explain(at, action, error))
}

/**
 * Converts a filesystem error to a failure: `no-capacity` for a full disk, otherwise `task-failed`. If the backup disk
 * has been disconnected, reports that instead.
 */
export function explain(at: ServiceFolder, action: 'read' | 'write to', error: unknown): Result<never, Failure> {
  return at.disk.check().andThen(() => err(failureOf(at, action, error)))
}

/** True for the errors of a disk that is full, or whose filesystem cannot hold such a large file. */
export function isOutOfSpace(error: unknown): boolean {
  return ['EDQUOT', 'EFBIG', 'ENOSPC'].includes(codeOf(error) ?? '')
}

function failureOf(at: ServiceFolder, action: string, error: unknown): Failure {
  if (error instanceof StreamFailure) return error.failure

  const address = folderAddressOf(at)
  if (codeOf(error) === 'EFBIG') {
    return failure('no-capacity', `the disk of ${address} cannot store a file this large: FAT limits files to 4 GiB`, {
      hint: 'Format the disk with exFAT or ext4, or use the restic backend, which stores smaller files',
    })
  }

  if (!isOutOfSpace(error)) return failure('task-failed', `cannot ${action} ${address}: ${(error as Error).message}`)
  return at.target.destination.isPrimary
    ? failure('no-capacity', 'the backup folder is full', {hint: 'Free some space, or keep fewer backups'})
    : failure('no-capacity', `${address} is full`, {hint: 'Free some space, or keep fewer copies there'})
}
