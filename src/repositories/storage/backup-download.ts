import type {ResultAsync} from 'neverthrow'
import type {Backup} from '../../domain/backup/backup.js'
import type {Failure} from '../../domain/failure.js'
import type {DownloadOptions} from '../../proxmox/engine.js'
import {requestFailure} from '../reply.js'
import {Repository} from '../repository.js'

export type {DownloadOptions}

/** Downloads from backups on a backup server: `/nodes/{node}/storage/{storage}/file-restore/download`. */
export class BackupDownloadRepository extends Repository<'download'> {
  /**
   * Streams a file, or a folder as a ZIP archive. Success does not mean that all data has arrived
   * (docs/proxmox/backups.md, "Files in a backup").
   * @param filepath the `filepath` of a listed entry
   */
  download({node, storage, volume}: Backup, filepath: string, options: DownloadOptions): ResultAsync<void, Failure> {
    return this.connection
      .download(`/nodes/${node}/storage/${storage}/file-restore/download`, {volume, filepath}, options)
      .mapErr((error) => requestFailure(error, `download from backup ${volume}`))
  }
}
