import {ResultAsync} from 'neverthrow'
import * as z from 'zod/mini'
import {parseRetention} from '../../domain/backup/retention.js'
import {compact} from '../../domain/compact.js'
import {defined} from '../../domain/defined.js'
import type {Failure} from '../../domain/failure.js'
import type {GuestType} from '../../domain/guest.js'
import {
  BACKUP_MODES,
  type BackupJob,
  type BackupMode,
  type JobParameters,
  type ReplicationRun,
} from '../../domain/job/job.js'
import {parsePropertyString} from '../../domain/text/property-string.js'
import {
  asFlag,
  asGuestType,
  asNumber,
  asPropertyString,
  asText,
  record,
  records,
  requestAndParse,
  requestChange,
  requestRows,
  type Fields,
} from '../reply.js'
import {Repository} from '../repository.js'

/** A guest that a backup job includes, and its disks. */
export interface IncludedGuest {
  readonly vmid: number
  readonly name?: string
  /** Absent if the guest does not exist. */
  readonly type?: GuestType
  readonly volumes: readonly {
    /** Key of the disk, e.g. `scsi0`. */
    readonly key: string
    readonly volume: string
    readonly included: boolean
    readonly reason?: string
  }[]
}

/** A backup or replication job with the guests that it names. */
export interface GuestJob {
  readonly id: string
  readonly vmids: readonly number[]
  /** Backup jobs only: the storages of the backups and of temporary data (fleecing). */
  readonly storages?: readonly string[]
  /** Replication jobs only: the node that gets the replica. */
  readonly target?: string
}

/**
 * Backup jobs, `/cluster/backup`, and replication jobs, `/cluster/replication`. Backup jobs need Sys.Audit on `/` to be read and
 * Sys.Modify on `/` to be changed; they have no digest.
 */
export class JobRepository extends Repository {
  list(): ResultAsync<BackupJob[], Failure> {
    return requestRows('list the backup jobs', () => this.jobs.$get()).map((rows) => rows.map((row) => jobFrom(row)))
  }

  /** Creates a job with an ID that we choose, because the response does not contain one. */
  create(id: string, parameters: JobParameters): ResultAsync<void, Failure> {
    return requestChange(`create backup job ${id}`, () => this.jobs.$post({id, ...parameters} as never))
  }

  /**
   * Changes some options of a job.
   * @param unset options to reset, by Proxmox VE's names
   */
  update(id: string, parameters: JobParameters, unset: readonly string[]): ResultAsync<void, Failure> {
    const query = {...parameters, ...(unset.length > 0 && {delete: unset.join(',')})}
    return requestChange(`change backup job ${id}`, () => this.jobs.$(id).$put(query as never))
  }

  delete(id: string): ResultAsync<void, Failure> {
    return requestChange(`delete backup job ${id}`, () => this.jobs.$(id).$delete())
  }

  /** The guests of a job, and which of their disks it backs up; `GET …/{id}/included_volumes`. */
  included(id: string): ResultAsync<IncludedGuest[], Failure> {
    return requestAndParse(
      `list the guests of backup job ${id}`,
      () => this.jobs.$(id).included_volumes.$get(),
      z.looseObject({children: records}),
    ).map(({children}) => children.map((row) => includedFrom(row)))
  }

  /**
   * The names of all guests by VMID; undefined for a guest without one. Only the lists of guests with and without a backup
   * job read names from the cluster's configuration, so they also know those of an offline node.
   */
  guestNames(): ResultAsync<ReadonlyMap<number, string | undefined>, Failure> {
    const uncovered = requestRows('list the guests without a backup job', () =>
      this.api.cluster['backup-info']['not-backed-up'].$get(),
    ).map((rows) => rows.map((row) => ({vmid: asNumber(row.vmid) ?? 0, name: asText(row.name)})))
    const covered = this.list().andThen((jobs) => ResultAsync.combine(jobs.map(({id}) => this.included(id))))
    return ResultAsync.combine([uncovered, covered] as const).map(
      ([others, ofJobs]) => new Map([...others, ...ofJobs.flat()].map(({name, vmid}) => [vmid, name])),
    )
  }

  /**
   * The next runs of a schedule by the clock of the node that answers, in seconds since 1970; `GET
   * /cluster/jobs/schedule-analyze`. An invalid schedule fails with `invalid-parameter`.
   * @param after seconds since 1970
   */
  analyze(schedule: string, after: number, count: number): ResultAsync<number[], Failure> {
    return requestRows(`read the next run of "${schedule}"`, () =>
      this.api.cluster.jobs['schedule-analyze'].$get({
        schedule,
        starttime: Math.floor(after),
        iterations: count,
      }),
    ).map((rows) => compact(rows.map((row) => asNumber(row.timestamp))))
  }

  /** Backup jobs with the VMIDs that they name; jobs of all guests or of a pool name none. */
  backups(): ResultAsync<GuestJob[], Failure> {
    return this.list().map((jobs) =>
      jobs.map(({fleecing = '', id, storage, vmids = []}) => {
        const scratch = parsePropertyString(fleecing, {defaultKey: 'enabled'}).get('storage')
        return {id, vmids, storages: compact([storage, scratch])}
      }),
    )
  }

  /** Replication jobs of the guests that the login may audit; `GET /cluster/replication`. */
  replications(): ResultAsync<GuestJob[], Failure> {
    return requestRows('list the replication jobs', () => this.api.cluster.replication.$get()).map((rows) =>
      rows.map((row) => ({
        id: asText(row.id) ?? '',
        vmids: [asNumber(row.guest) ?? Number.parseInt(asText(row.id) ?? '', 10)],
        ...defined({target: asText(row.target)}),
      })),
    )
  }

  /** The result of the last run of each replication job on a node; `GET /nodes/{node}/replication`. */
  replicationRuns(node: string): ResultAsync<ReplicationRun[], Failure> {
    return requestRows(`list the replications of node ${node}`, () => this.api.nodes.$(node).replication.$get()).map(
      (rows) =>
        rows.map((row) => {
          const synced = asNumber(row.last_sync)
          return defined({
            id: asText(row.id) ?? '',
            vmid: asNumber(row.guest) ?? Number.parseInt(asText(row.id) ?? '', 10),
            node,
            target: asText(row.target) ?? '',
            failures: asNumber(row.fail_count) ?? 0,
            error: asText(row.error)?.trim(),
            syncedAt: synced === undefined || synced === 0 ? undefined : synced * 1000,
          })
        }),
    )
  }

  private get jobs() {
    return this.api.cluster.backup
  }
}

/** Parses a job's options, as the API returns or accepts them. */
export function jobFrom(row: Fields): BackupJob {
  const {'next-run': nextRun, type: _type, ...options} = row
  const next = asNumber(nextRun)
  const vmid = idsIn(row.vmid)
  const keep = asPropertyString(row['prune-backups'])
  const mailTo = asText(row.mailto)
  const mode = asText(row.mode) as BackupMode | undefined
  return defined({
    id: asText(row.id) ?? '',
    enabled: row.enabled === undefined || asFlag(row.enabled),
    // Jobs created before 7.1 have a time and weekdays instead of a schedule.
    schedule: asText(row.schedule) ?? ([asText(row.dow), asText(row.starttime)].filter(Boolean).join(' ') || undefined),
    comment: asText(row.comment),
    vmids: row.vmid === undefined ? undefined : vmid,
    all: asFlag(row.all),
    pool: asText(row.pool),
    exclude: idsIn(row.exclude),
    node: asText(row.node),
    storage: asText(row.storage),
    mode: mode !== undefined && BACKUP_MODES.includes(mode) ? mode : 'snapshot',
    compress: asText(row.compress),
    keep: keep === undefined ? undefined : parseRetention(keep).unwrapOr(undefined),
    notesTemplate: asText(row['notes-template']),
    protected: row.protected === undefined ? undefined : asFlag(row.protected),
    fleecing: asPropertyString(row.fleecing),
    mailTo: mailTo?.split(/[\s,;]+/).filter((address) => address !== ''),
    mailNotification: asText(row.mailnotification),
    notificationMode: asText(row['notification-mode']),
    repeatMissed: row['repeat-missed'] === undefined ? undefined : asFlag(row['repeat-missed']),
    bandwidthKib: asNumber(row.bwlimit),
    nextRunAt: next === undefined || next <= 0 ? undefined : new Date(next * 1000).toISOString().replace('.000Z', 'Z'),
    options,
  })
}

function includedFrom(row: Fields): IncludedGuest {
  const vmid = asNumber(row.id) ?? 0
  const children = Array.isArray(row.children) ? (row.children as unknown[]) : []
  return defined({
    vmid,
    name: asText(row.name),
    type: asGuestType(row.type),
    volumes: children.flatMap((child) => {
      const read = record.safeParse(child)
      if (!read.success) return []
      return [
        defined({
          key: (asText(read.data.id) ?? '').replace(`${vmid}:`, ''),
          volume: asText(read.data.name) ?? '',
          included: asFlag(read.data.included),
          reason: asText(read.data.reason),
        }),
      ]
    }),
  })
}

function idsIn(value: unknown): number[] {
  return (asText(value) ?? '').split(/[\s,;]+/).flatMap((text) => (/^\d+$/.test(text) ? [Number(text)] : []))
}
