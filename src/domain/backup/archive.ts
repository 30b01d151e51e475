import {failure, type Failure} from '../failure.js'
import {homelab, prose} from '../text/advice.js'

/** Storage types that keep backups as files. */
export const FILE_STORAGES: ReadonlySet<string> = new Set(['btrfs', 'cephfs', 'cifs', 'dir', 'glusterfs', 'nfs'])

/** A file name that vzdump gives. The groups are the text before the seconds, the guest type, the VMID and the seconds. */
export const ARCHIVE_NAME =
  /^(vzdump-(qemu|lxc)-(\d+)-\d{4}_\d\d_\d\d-\d\d_\d\d_)(\d\d)\.(?:tar|tgz|vma)(?:\.(?:gz|lzo|zst))?$/

/** Returns the file name in a volume ID. */
export function volumeFileName(volume: string): string {
  return volume.slice(volume.indexOf('/') + 1)
}

/** The refusal to download from or upload to a Proxmox Backup Server. */
export function noArchivesOn(storage: string): Failure {
  return failure('not-supported', `storage ${storage} is a Proxmox Backup Server, which has no archive files`, {
    hint: prose`To move a guest, add the same datastore to both servers, with its namespace and encryption key if it has them, and restore from it: ${homelab`proxmox storage add pbs NAME --server HOST --datastore DATASTORE --username USER`}`,
    details: {storage},
  })
}
