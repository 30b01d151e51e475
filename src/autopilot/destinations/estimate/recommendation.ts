import {formatSize} from '../../../domain/text/size.js'
import type {StorageUse} from '../../backup/catalog/forecast.js'

/** The ways to store backups: `files` and `restic` for files, `vzdump` and `pbs` for guests. */
export const METHODS = ['files', 'restic', 'vzdump', 'pbs'] as const
type Method = (typeof METHODS)[number]

/** Formats the space that backups need now and the space that they will grow to, for example `1 GiB → 9 GiB`. */
export function useText(use: StorageUse | undefined): string {
  return use === undefined ? '' : `${formatSize(use.nowBytes)} → ${formatSize(use.fullBytes)}`
}

export type Methods = {readonly [method in Method]?: StorageUse}

/**
 * restic and Proxmox Backup Server are recommended only if they need less than this fraction of the space that archives
 * need. Otherwise archives are preferred, because they are simpler.
 */
const WORTH_SAVING = 0.7

/** Returns a sentence that recommends a storage method for files, and one for guests, if there are such backups. */
export function recommend({files, pbs, restic, vzdump}: Methods): string[] {
  return [
    ...(files && restic ? [advice('files', 'restic', files, restic)] : []),
    ...(vzdump && pbs ? [advice('guests', 'a Proxmox Backup Server', vzdump, pbs)] : []),
  ]
}

function advice(subject: string, method: string, archives: StorageUse, chunks: StorageUse): string {
  return chunks.fullBytes < archives.fullBytes * WORTH_SAVING
    ? `For ${subject}, ${method} is the better choice: backups need about ${formatSize(chunks.fullBytes)}, compared with ${formatSize(archives.fullBytes)} as archives.`
    : `For ${subject}, archives are enough: ${method} would save little space.`
}
