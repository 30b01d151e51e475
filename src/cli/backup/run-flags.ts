import {Flags} from '@oclif/core'
import {ok, type Result} from 'neverthrow'
import {notesTemplate} from '../../domain/backup/backup.js'
import {defined} from '../../domain/defined.js'
import type {Failure} from '../../domain/failure.js'
import type {BackupRequest} from '../../services/backup/send.js'
import {durationFlag, bandwidthFlag, textFlag} from '../flags.js'
import type {FlagValues} from '../list-command.js'

export const backupRequestFlags = {
  storage: textFlag(
    "Storage to write the backup to. Default: the storage of the guest's backup job, then the one in /etc/vzdump.conf, then preferably one that is not on the node.",
    'STORAGE',
  ),
  mode: Flags.string({
    description:
      'Backup mode. The guest keeps running in snapshot mode, pauses in suspend mode and shuts down in stop mode.',
    default: 'snapshot',
    options: ['snapshot', 'suspend', 'stop'],
  }),
  compress: Flags.string({
    description: 'Compression algorithm for backups. Ignored by Proxmox Backup Server.',
    default: 'zstd',
    options: ['zstd', 'gzip', 'lzo', 'none'],
  }),
  notes: Flags.string({
    description: 'Notes to save with each backup. Can contain {{guestname}}, {{vmid}}, {{node}} and {{cluster}}.',
    default: '{{guestname}}',
    helpValue: 'TEMPLATE',
  }),
  protected: Flags.boolean({description: 'Protect the backup from pruning and deletion.'}),
  fleecing: textFlag(
    'Enable backup fleecing on this storage, so that a slow backup does not slow down the VM. Requires Proxmox VE 8.2 or later.',
    'STORAGE',
  ),
  bandwidth: bandwidthFlag({
    description: 'Limit the bandwidth per second, e.g. 50MiB. The default unit is KiB. Requires Sys.Modify on /.',
  }),
  prune: Flags.boolean({
    allowNo: true,
    default: false,
    description:
      "After the backup, delete old backups according to the storage's retention policy. The storage of the guest's backup job is pruned only if you name it with --storage.",
  }),
}

/** The `--timeout` flag with a longer default, because backups take longer than most tasks. */
export const backupTimeoutFlag = {
  timeout: durationFlag({
    description:
      'Maximum time to wait for each guest. On timeout, the exit code is 124 and the task keeps running. Default: 12h.',
    env: 'HOMELAB_TIMEOUT',
    helpGroup: 'Waiting',
  }),
}

export const BACKUP_TIMEOUT_MS = 12 * 60 * 60 * 1000

/** Builds the backup request from the flags. Fails with `usage` for invalid notes. */
export function backupRequest(flags: FlagValues<typeof backupRequestFlags>): Result<BackupRequest, Failure> {
  const {bandwidth, compress, fleecing, notes, storage} = flags
  return (notes === '' ? ok(undefined) : notesTemplate(notes)).map((template) => ({
    mode: flags.mode as BackupRequest['mode'],
    ...defined({
      compress: (compress === 'none' ? '0' : compress) as BackupRequest['compress'],
      storage,
      'notes-template': template,
      protected: flags.protected || undefined,
      fleecing: fleecing === undefined ? undefined : `enabled=1,storage=${fleecing}`,
      bwlimit: bandwidth,
      remove: flags.prune ? undefined : false,
    }),
  }))
}
