import {createHash} from 'node:crypto'
import {compact} from '../../../domain/compact.js'
import {defined} from '../../../domain/defined.js'
import {memoize, memoizeWeakly} from '../../../domain/memoize.js'
import {isInFuture} from '../../../domain/time/clock.js'
import type {Listing, OwningJob} from '../drivers/destination.js'
import type {BackupTarget} from '../settings/target.js'
import {
  fromRecord,
  toRecord,
  type FindingRecord,
  type StoredFinding,
  type Hold,
  type Observation,
  type Replica,
  type StoredHistory,
} from './catalog-records.js'
import {parseJson, type Database, type Row} from './database.js'
import {withAdvice, withStoredAdvice} from './stored-advice.js'

/**
 * The result of the latest attempt to list one service's backups at one destination. Also keeps details from the last
 * successful attempt. Times are in ms since 1970.
 */
interface Scan extends Partial<
  Pick<Listing, 'address' | 'device' | 'isPrunedByServer' | 'isUnscheduled' | 'job' | 'medium'>
> {
  readonly at: number
  /**
   * When this destination, or its current disk, was first scanned. Used to decide whether its first backup is overdue.
   */
  readonly firstAt: number
  /** When the backups at the destination were last listed successfully. */
  readonly seenAt?: number
  /**
   * Set if the destination has backups, but none of them has a valid signature. This happens when the signing key was
   * lost.
   */
  readonly isUnsigned?: true
  /** See `UnreadData.reason`. */
  readonly unread?: string
  /**
   * Why the backups could not be listed. `isShared` means that the destination is the same storage as another
   * configured destination, so it has no backups of its own.
   */
  readonly failure?: {readonly message: string; readonly isOffline: boolean; readonly isShared?: true}
}

/** Who makes the backups at a destination that could not be listed. An absent key keeps its last value. */
export interface Owner {
  readonly job?: OwningJob | undefined
  readonly isUnscheduled?: true | undefined
}

interface ScanRow {
  /** The digest of the destination's settings. */
  readonly settings: string
  readonly text: string
  readonly scan: Scan | undefined
}

export const CATALOG_TABLES = ['replicas', 'scans', 'findings', 'histories']

/** A full verification of a backup makes its earlier check results obsolete. Only this many of them are kept. */
const KEPT_OBSERVATIONS = 8

/**
 * Stores the known backups, their check results and their reported problems. All
 * status output is based on this data. It can be rebuilt by listing the backup destinations.
 */
export class Catalog {
  /**
   * Pending database writes of `batchScans`, one per service and destination. `recorded` is the old scan result as
   * JSON, and `text` is the new one.
   */
  private readonly repeatedScans = new Map<
    string,
    {readonly target: BackupTarget; readonly recorded: string; readonly text: string; readonly scan: Scan | undefined}
  >()
  private scanBatches = 0

  constructor(
    private readonly database: Database,
    private readonly now: () => number,
  ) {}

  /**
   * Returns the result of the last attempt to list a service's backups at a destination. Undefined if there was no
   * attempt since the destination's settings changed.
   */
  scan(target: BackupTarget): Scan | undefined {
    const row = this.scanRow(target)
    if (row?.settings !== settingsDigest(target)) return undefined

    const repeated = this.repeatedScans.get(target.name)
    // Use the backup listing in memory only if its database row is unchanged. A changed row means that another process
    // has stored a newer listing.
    return repeated?.recorded === row.text ? repeated.scan : row.scan
  }

  /**
   * Returns the Proxmox backup job that makes and deletes a service's backups at a destination, as of the last
   * scan. Undefined if that is the autopilot's task. For the service as a whole, pass its `primaryTarget`.
   */
  owningJob(target: BackupTarget): OwningJob | undefined {
    return this.scan(target)?.job
  }

  /**
   * Runs `work`, which lists backups. To reduce database writes, listings that found no change are saved together at
   * the end. Other listings are saved immediately.
   */
  async batchScans<T>(work: () => Promise<T>): Promise<T> {
    this.scanBatches++
    try {
      return await work()
    } finally {
      this.scanBatches--
      const sql = 'update scans set scan = ? where service = ? and destination = ? and scan = ?'
      this.database.transaction(() => {
        for (const {recorded, target, text} of this.repeatedScans.values()) {
          this.database.run(sql, text, ...this.key(target), recorded)
        }
      })
      this.repeatedScans.clear()
    }
  }

  recordScan(target: BackupTarget, result: Listing | NonNullable<Scan['failure']>, owner: Owner = {}): void {
    const at = this.now()
    const before = this.scan(target)
    const isOtherDisk = 'replicas' in result && before?.medium !== undefined && before.medium !== result.medium
    const firstAt = isOtherDisk ? at : Math.min(before?.firstAt ?? at, at)
    const scan =
      'replicas' in result
        ? {
            at,
            firstAt,
            seenAt: at,
            address: result.address,
            medium: result.medium,
            device: result.device,
            job: result.job,
            isUnscheduled: result.isUnscheduled,
            isPrunedByServer: result.isPrunedByServer,
            unread: result.unread?.reason,
          }
        : {...before, ...owner, at, firstAt, device: undefined, failure: result}
    const unclaimed = 'replicas' in result ? result.replicas.filter(({origin}) => origin === undefined) : []
    const isUnsigned = unclaimed.length > 0 && unclaimed.every(({isAuthentic}) => !isAuthentic)
    const text = JSON.stringify({...scan, ...(isUnsigned && {isUnsigned})})
    const isRepeated = before !== undefined && text === JSON.stringify({...before, at, seenAt: scan.seenAt})
    if (isRepeated && this.scanBatches > 0) {
      this.repeatedScans.set(target.name, {
        target,
        recorded: String(this.scanRow(target)?.text),
        text,
        scan: parseJson<Scan>(text),
      })
      return
    }

    this.repeatedScans.delete(target.name)
    const sql = 'insert or replace into scans values (?, ?, ?, ?)'
    this.database.run(sql, ...this.key(target), settingsDigest(target), text)
  }

  /**
   * Returns a service's backups at a destination, newest first. If disks are rotated, only the most recently seen disk
   * counts. Backups with a date in the future come last, because their real age is unknown.
   */
  replicas(target: BackupTarget): Replica[] {
    const scan = this.scan(target)
    if (scan === undefined && this.scanRow(target) !== undefined) return []

    // The address and disk ID are empty if a backup was recorded before its destination could be listed.
    const sql = `select replica from replicas where service = ? and destination = ?
      and address in ('', coalesce(?, address)) and medium in ('', coalesce(?, medium))
      order by time desc, id`
    const values = [...this.key(target), scan?.address ?? null, scan?.medium ?? null]
    const replicas = withScan(this.database.cached(['replicas'], parseReplica, sql, ...values))(scan)
    const now = this.now()
    const firstPast = replicas.findIndex(({receipt}) => !isInFuture(receipt.time, now))
    return firstPast <= 0 ? [...replicas] : [...replicas.slice(firstPast), ...replicas.slice(0, firstPast)]
  }

  /**
   * A destination's folder or URL can change. Returns the old ones at which the service has backups newer than `since`
   * (ms since 1970).
   */
  formerAddresses(target: BackupTarget, since: number): string[] {
    const sql = `select distinct address from replicas where service = ? and destination = ?
      and address not in ('', ?) and time > ?`
    const address = this.scan(target)?.address
    if (address === undefined) return []
    return this.database.all(sql, ...this.key(target), address, since).map((row) => String(row['address']))
  }

  /** If disks are rotated, returns a service's backups on all of them but the most recently seen one. */
  replicasOnOtherDisks(target: BackupTarget): Replica[] {
    const {address = '', medium = ''} = this.scan(target) ?? {}
    const sql = `select replica from replicas where service = ? and destination = ?
      and address = ? and medium not in ('', ?)`
    return compact(this.database.all(sql, ...this.key(target), address, medium).map((row) => parseReplica(row)))
  }

  /**
   * Records a backup in the state database. If the user swaps between several backup disks, the record names the disk
   * that was seen last.
   * @param more additional check results to record
   */
  save(target: BackupTarget, replica: Replica, ...more: readonly Observation[]): void {
    const all = [...replica.observations, ...more].filter(({kind}) => kind !== 'scanned' && kind !== 'scan-failed')
    const lastRead = all.findLastIndex(({kind}) => kind === 'read')
    // If checking a backup gives the same result twice in a row, keep only the later result. Otherwise, a lasting fault
    // would make the backup's record grow forever.
    const observations = all
      .slice(firstKept(all, lastRead))
      .filter((observation, index, kept) => !isRepeatedBy(observation, kept[index + 1]))
    const {address = '', medium = ''} = this.scan(target) ?? {}
    const {id, time} = replica.receipt
    const values = [...this.key(target), address, medium, id, time, JSON.stringify({...replica, observations})]
    this.database.transaction(() => {
      this.forget(target, id)
      this.database.run('insert into replicas values (?, ?, ?, ?, ?, ?, ?)', ...values)
    })
  }

  /**
   * Adds a check result to the record of a backup. Does nothing if the backup is not recorded, for example because it
   * was just pruned.
   */
  observe(target: BackupTarget, id: string, observation: Observation): void {
    this.database.transaction(() => {
      const replica = this.replicas(target).find(({receipt}) => receipt.id === id)
      if (replica !== undefined) this.save(target, replica, observation)
    })
  }

  forget(target: BackupTarget, id: string): void {
    const {address = '', medium = ''} = this.scan(target) ?? {}
    const sql = `delete from replicas where service = ? and destination = ? and id = ?
      and address in ('', ?) and medium in ('', ?)`
    this.database.run(sql, ...this.key(target), id, address, medium)
  }

  /** Returns the ID and the run of each recorded replica of a service, also on disks that were swapped out. */
  replicaIds(service: string): {readonly id: string; readonly run: string}[] {
    const sql = "select id, replica ->> '$.receipt.run' as run from replicas where service = ? and json_valid(replica)"
    return this.database.all(sql, service).map((row) => ({id: String(row['id']), run: String(row['run'])}))
  }

  /** True if a service has a backup at any destination. */
  hasReplicas(service: string): boolean {
    return this.database.get('select 1 from replicas where service = ?', service) !== undefined
  }

  /** Returns the names of all services that have recorded backups, except for guests on a Proxmox storage. */
  fileServices(): string[] {
    const sql = "select service from replicas group by service having not max(address glob 'storage *')"
    return this.database.all(sql).map((row) => String(row['service']))
  }

  /** Deletes all records about a service's backups, so that a new service with its name inherits nothing. */
  forgetService(service: string): void {
    for (const table of CATALOG_TABLES) this.database.run(`delete from ${table} where service = ?`, service)
  }

  /** Returns the findings (problems and notices reported to the user), including acknowledged ones, oldest first. */
  findings(service?: string): StoredFinding[] {
    const sql = `select finding from findings ${service === undefined ? '' : 'where service = ?'} order by rowid`
    return compact(
      this.database
        .all(sql, ...(service === undefined ? [] : [service]))
        .map((row) => parseJson<FindingRecord>(row['finding'])),
    )
      .map((record) => fromRecord(withAdvice(record)))
      .sort((a, b) => a.openedAt - b.openedAt)
  }

  openFindings(service?: string): StoredFinding[] {
    return this.findings(service).filter(({acknowledgedAt}) => acknowledgedAt === undefined)
  }

  saveFinding(finding: StoredFinding): void {
    const {advice, id, loss, service} = finding
    const record = withStoredAdvice({...toRecord(finding), nextStep: advice, loss})
    this.database.put('findings', {service, id, finding: JSON.stringify(record)})
  }

  forgetFinding({id, service}: StoredFinding): void {
    this.database.run('delete from findings where service = ? and id = ?', service, id)
  }

  history(service: string): StoredHistory | undefined {
    const row = this.database.get('select history from histories where service = ?', service)
    return row && parseJson<StoredHistory>(row['history'])
  }

  saveHistory(service: string, history: StoredHistory): void {
    this.database.run('insert or replace into histories values (?, ?)', service, JSON.stringify(history))
  }

  /**
   * Deletes a service's recorded problems and backup history from the database if they are not valid JSON. Returns true
   * if any row was deleted.
   */
  dropUnreadable(service: string): boolean {
    const drop = (table: string, column: string): number =>
      this.database.run(`delete from ${table} where service = ? and not json_valid(${column})`, service)
    return drop('findings', 'finding') + drop('histories', 'history') > 0
  }

  /**
   * Returns the backups of a service that must not be pruned at any destination, because they may contain data that has
   * since been lost.
   */
  holds(service: string): Hold[] {
    return [...this.openFindings(service).flatMap(({holds = []}) => holds), ...this.comparisonHolds(service)]
  }

  /** Returns the backups of a service that are held only so that later ones can be compared with them. */
  comparisonHolds(service: string): Hold[] {
    const {baselines, references} = this.history(service) ?? {}
    return [...(baselines ?? []), ...(references ?? [])]
  }

  private scanRow(target: BackupTarget): ScanRow | undefined {
    const sql = 'select settings, scan from scans where service = ? and destination = ?'
    return this.database.cached(['scans'], parseScanRow, sql, ...this.key(target))[0]
  }

  /**
   * Returns the database key for a service at a destination. The primary destination is stored under an empty name, so
   * it cannot collide with the name of a copy destination.
   */
  private key({destination, service}: BackupTarget): [string, string] {
    return [service.name, destination.isPrimary ? '' : destination.name]
  }
}

/**
 * Hashes the settings of a destination. They are not stored as text, because a repository URL may contain a password.
 */
function settingsDigest({destination, service}: BackupTarget): string {
  const {backend, path, repository, root, server, storage} = destination.backup
  return digestOf(JSON.stringify([backend, path, repository, root, server, storage, service.storage]))
}

const digestOf = memoize((text: string) => createHash('sha256').update(text).digest('base64url'), 100)

function parseScanRow(row: Row): ScanRow {
  return {settings: String(row['settings']), text: String(row['scan']), scan: parseJson<Scan>(row['scan'])}
}

/** A status asks for the same list many times. The same objects also let `assess` reuse its verdicts. */
const withScan = memoizeWeakly((stored: readonly Replica[]) =>
  memoize((scan: Scan | undefined): readonly Replica[] => {
    const scanned = observationsOf(scan)
    return stored.map((replica) => ({...replica, observations: [...replica.observations, ...scanned]}))
  }, 1),
)

function observationsOf(scan: Scan | undefined): Observation[] {
  const observations: Observation[] = []
  if (scan?.seenAt !== undefined) {
    observations.push({kind: 'scanned', at: scan.seenAt, ...defined({unread: scan.unread})})
  }

  if (scan?.failure !== undefined) observations.push({kind: 'scan-failed', at: scan.at, ...scan.failure})
  return observations
}

/**
 * Returns how many old check results of a backup can be deleted. They may be the only record of damage, so all are kept
 * unless the latest read verified the backup's checksum.
 */
function firstKept(observations: readonly Observation[], lastRead: number): number {
  if (observations.some((observation) => observation.kind === 'damaged' && observation.isStoredWrong)) return 0

  const read = observations[lastRead]
  return read?.kind === 'read' && read.checksum !== undefined ? Math.max(0, lastRead - KEPT_OBSERVATIONS) : 0
}

function isRepeatedBy(observation: Observation, next: Observation | undefined): boolean {
  return next !== undefined && JSON.stringify({...observation, at: 0}) === JSON.stringify({...next, at: 0})
}

function parseReplica(row: Row): Replica | undefined {
  const replica = parseJson<Partial<Replica> | null>(row['replica'])
  return typeof replica?.receipt?.id === 'string' && Array.isArray(replica.observations)
    ? (replica as Replica)
    : undefined
}
