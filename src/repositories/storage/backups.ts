import type {ResultAsync} from 'neverthrow'
import * as z from 'zod/mini'
import {parseBackupVolume, type Backup} from '../../domain/backup/backup.js'
import type {RetentionMark} from '../../domain/backup/retention.js'
import {hasUploadMark} from '../../domain/backup/upload-mark.js'
import type {StorageAccess} from '../../domain/cluster/stalled.js'
import {defined} from '../../domain/defined.js'
import {withDetails, type Failure} from '../../domain/failure.js'
import type {GuestType} from '../../domain/guest.js'
import {
  asFlag,
  asGuestType,
  asNumber,
  asPropertyString,
  asText,
  requestAndParse,
  requestChange,
  requestRecord,
  requestRows,
  requestTask,
  type Fields,
} from '../reply.js'
import {VolumeApi} from './volume-api.js'

/** Errors of `extractconfig` that blame the archive instead of the storage or the connection. */
const DAMAGE =
  /contains no configuration|premature end|unexpected end|checksum|crc error|corrupt|wrong magic|unsupported format|short (?:read|vma)/i

/** The settings of a node's `vzdump.conf`, and the retention of the storage. */
interface BackupDefaults {
  readonly storage?: string
  readonly keep?: string
  readonly script?: string
  /** A list, or text with one path per line. */
  readonly excludePath?: unknown
}

/** `POST /nodes/{node}/vzdump` */
export interface VzdumpOptions {
  readonly vmid: number
  readonly storage: string
  readonly mode: 'snapshot' | 'stop' | 'suspend'
  readonly compress?: '0' | 'gzip' | 'lzo' | 'zstd'
  readonly 'notes-template'?: string
  readonly protected?: boolean
  readonly fleecing?: string
  /** KiB/s; needs Sys.Modify on `/`. */
  readonly bwlimit?: number
  /** False keeps older backups. The request then fails if the storage already has its maximum number of backups. */
  readonly remove?: boolean
  /**
   * Retention policy. `keep-all=1` lifts the storage's limit on backups, but needs Datastore.Allocate on the storage.
   */
  readonly 'prune-backups'?: string
}

export interface BackupVolume extends Omit<Backup, 'guest' | 'node' | 'safetyCopy' | 'shared' | 'storage' | 'time'> {
  /** Creation time in seconds since 1970. */
  readonly time: number
}

export interface PruneEntry {
  readonly volume: string
  readonly vmid?: number
  readonly type?: GuestType
  readonly time: number
  readonly mark: RetentionMark
}

interface PruneSelection {
  readonly vmid?: number
  readonly type?: GuestType
  /** The rules as Proxmox VE writes them: `keep-last=3,keep-daily=7`. */
  readonly keep: string
}

export interface BackupFile {
  readonly name: string
  /** The file's path, encoded in base64. */
  readonly filepath: string
  /** `f` file, `d` folder, `v` archive or disk, `l` link, … */
  readonly type: string
  readonly leaf: boolean
  readonly sizeBytes?: number
  readonly modifiedAt?: string
}

/** Starts, lists and deletes backups: `/nodes/{node}/vzdump` and paths below `/nodes/{node}/storage/{storage}`. */
export class BackupRepository extends VolumeApi {
  /**
   * Starts a backup. Returns undefined if the guest is not on that node; then nothing was started (docs/proxmox/backups.md,
   * "Starting a backup"). Needs VM.Backup on the guest and Datastore.AllocateSpace on the storage.
   */
  run(node: string, options: VzdumpOptions): ResultAsync<string | undefined, Failure> {
    const {vmid, ...rest} = options
    return requestAndParse(
      `back up guest ${vmid} on node ${node}`,
      () => this.node(node).vzdump.$post({vmid: String(vmid), ...defined(rest)} as never),
      z.string(),
    ).map((answer) => (answer.startsWith('UPID:') ? answer : undefined))
  }

  /** The vzdump settings of the node; with a storage, its retention policy. */
  defaults(node: string, storage?: string): ResultAsync<BackupDefaults, Failure> {
    return requestRecord(`read the backup defaults of node ${node}`, () =>
      this.node(node).vzdump.defaults.$get(defined({storage})),
    ).map((row) =>
      defined({
        storage: asText(row.storage),
        keep: asPropertyString(row['prune-backups']),
        script: asText(row.script),
        excludePath: row['exclude-path'],
      }),
    )
  }

  /** @param vmid the VMID in the names of the backups, which also matches uploads */
  list(node: string, storage: string, vmid?: number, access?: StorageAccess): ResultAsync<BackupVolume[], Failure> {
    return this.content('backups', node, storage, {content: 'backup', vmid}, access).map((rows) =>
      rows.map((row) => volumeFrom(row)),
    )
  }

  /** Lists backups without their details. It previews a prune that keeps everything, which needs only Datastore.Audit. */
  listNames(
    node: string,
    storage: string,
    vmid?: number,
    access?: StorageAccess,
  ): ResultAsync<BackupVolume[], Failure> {
    return this.prunePlan(node, storage, defined({keep: 'keep-all=1', vmid}), access).map((entries) =>
      entries.map(({mark, ...entry}) => ({...entry, protected: mark === 'protected', detailsHidden: true})),
    )
  }

  /** `PUT …/content/{volume}`, needs Datastore.AllocateSpace or more. */
  change(
    node: string,
    storage: string,
    volume: string,
    changes: {readonly notes?: string; readonly protected?: boolean},
  ): ResultAsync<void, Failure> {
    return requestChange(`change backup ${volume}`, () =>
      this.at(node, storage)
        .content.$(volume)
        .$put(defined({...changes})),
    )
  }

  /** `GET …/vzdump/extractconfig`. A failure has the reason `archive-damaged` if the archive is at fault. */
  config(node: string, volume: string): ResultAsync<string, Failure> {
    return requestAndParse(
      `read the configuration in backup ${volume}`,
      () => this.node(node).vzdump.extractconfig.$get({volume}),
      z.string(),
    ).mapErr((failed) => (DAMAGE.test(failed.message) ? withDetails(failed, {reason: 'archive-damaged'}) : failed))
  }

  /** Shows which backups would be deleted, without deleting any; `GET …/prunebackups`. */
  prunePlan(
    node: string,
    storage: string,
    selection: PruneSelection,
    access?: StorageAccess,
  ): ResultAsync<PruneEntry[], Failure> {
    return this.listing(`preview the pruning of storage ${storage}`, {...access, node, storage}, () =>
      this.at(node, storage).prunebackups.$get(pruneQuery(selection)),
    ).map((rows) => rows.map((row) => pruneEntryFrom(row)))
  }

  /** `DELETE …/prunebackups`, with its parameters in the query. Starts a `prunebackups` task. */
  prune(node: string, storage: string, selection: PruneSelection): ResultAsync<string, Failure> {
    return requestTask(`prune the backups on storage ${storage}`, () =>
      this.at(node, storage).prunebackups.$delete(pruneQuery(selection)),
    )
  }

  /**
   * The files of one folder in a backup; backup servers only.
   * @param filepath `/`, or the `filepath` of an entry
   */
  files(node: string, storage: string, volume: string, filepath: string): ResultAsync<BackupFile[], Failure> {
    return requestRows(`list files in backup ${volume}`, () =>
      this.at(node, storage)['file-restore'].list.$get({volume, filepath}),
    ).map((rows) => rows.map((row) => fileFrom(row)))
  }

  private node(node: string) {
    return this.api.nodes.$(node)
  }
}

function pruneQuery({keep, type, vmid}: PruneSelection) {
  return defined({'prune-backups': keep, type, vmid})
}

function volumeFrom(row: Fields): BackupVolume {
  const volume = asText(row.volid) ?? ''
  const name = parseBackupVolume(volume)
  const isUpload = hasUploadMark(asText(row.notes))
  const verification =
    typeof row.verification === 'object' && row.verification !== null ? (row.verification as Fields) : undefined
  return defined({
    volume,
    // Backups are matched to guests by VMID, so without one, an upload cannot count for any guest.
    vmid: isUpload ? undefined : (asNumber(row.vmid) ?? name?.vmid),
    uploaded: isUpload || undefined,
    type: name?.type ?? asGuestType(row.subtype),
    time: asNumber(row.ctime) ?? 0,
    sizeBytes: asNumber(row.size),
    format: asText(row.format),
    protected: asFlag(row.protected),
    notes: asText(row.notes),
    verified: verification === undefined ? undefined : asText(verification.state) === 'ok',
    // For an encrypted backup, the API returns the key's fingerprint or 1.
    encrypted: name?.server === true ? !['0', undefined].includes(asText(row.encrypted)) : undefined,
    keyFingerprint: asText(row.encrypted)?.includes(':') ? asText(row.encrypted) : undefined,
  })
}

function pruneEntryFrom(row: Fields): PruneEntry {
  return defined({
    volume: asText(row.volid) ?? '',
    vmid: asNumber(row.vmid),
    type: asGuestType(row.type),
    time: asNumber(row.ctime) ?? 0,
    mark: (asText(row.mark) ?? 'keep') as RetentionMark,
  })
}

function fileFrom(row: Fields): BackupFile {
  const modified = asNumber(row.mtime)
  return defined({
    name: asText(row.text) ?? '',
    filepath: asText(row.filepath) ?? '',
    type: asText(row.type) ?? '',
    leaf: asFlag(row.leaf),
    sizeBytes: asNumber(row.size),
    modifiedAt: modified === undefined ? undefined : new Date(modified * 1000).toISOString(),
  })
}
