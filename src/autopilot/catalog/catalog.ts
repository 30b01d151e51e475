import {createHash} from 'node:crypto'
import {isInFuture} from '../../domain/time/clock.js'
import type {Target} from '../settings/target.js'
import {parseJson, type Database, type Row} from '../state/database.js'
import type {Listing} from './destination.js'
import type {History} from './inspection.js'
import type {Finding, Hold, Observation, Replica} from './records.js'

/** The latest attempt to list a target, and what the latest successful one found. Times are in ms since 1970. */
export interface Scan extends Partial<Pick<Listing, 'address' | 'device' | 'medium'>> {
  readonly at: number
  /** Time of the first scan of this disk. For a target without replicas, the deadline counts from this time. */
  readonly firstAt: number
  /** Time of the latest successful scan. */
  readonly seenAt?: number
  /** Set if the destination has backups, and none of them is authentic, as after the signing key was lost. */
  readonly isUnsigned?: true
  /**
   * Why the scan failed. `isShared` means that the destination duplicates an earlier one, and so has no replicas of its
   * own.
   */
  readonly failure?: {readonly message: string; readonly isOffline: boolean; readonly isShared?: true}
}

/** Observations to keep per replica. A few are enough, because each read supersedes the observations before it. */
const KEPT_OBSERVATIONS = 8
const TABLES = ['replicas', 'scans', 'findings', 'histories']

/**
 * The record of replicas, observations and findings from which every output derives. It stores facts and decides nothing.
 * Each config file has its own records. The catalog is a cache: scanning the destinations rebuilds it.
 */
export class Catalog {
  /**
   * Buffered scans that only repeat the recorded result, by target. Each includes the stored JSON that it will replace.
   */
  readonly #repeatedScans = new Map<
    string,
    {readonly target: Target; readonly recorded: string; readonly text: string}
  >()
  #scanBatches = 0

  constructor(
    private readonly database: Database,
    private readonly file: string,
    private readonly now: () => number,
  ) {}

  /**
   * Takes over the records of config files that were moved or renamed, for the services that have none of their own.
   * @param exists tells whether a config file still exists
   */
  claim(services: readonly string[], exists: (file: string) => boolean): void {
    const sql = 'select distinct file, service from replicas'
    const owners = this.database.all(sql).map((row) => ({file: String(row['file']), service: String(row['service'])}))
    const owned = new Set(owners.flatMap(({file, service}) => (file === this.file ? service : [])))
    for (const {file, service} of owners) {
      // Records migrated from an older version have no config file if their run was not recorded.
      const isOrphan = file === '' || (!owned.has(service) && !exists(file))
      if (!isOrphan || !services.includes(service)) continue
      this.database.transaction(() => {
        for (const table of TABLES)
          this.database.run(
            `update or replace ${table} set file = ? where file = ? and service = ?`,
            this.file,
            file,
            service,
          )
      })
    }
  }

  /** Returns the latest scan of a target; undefined if there was none since its destination was last reconfigured. */
  scan(target: Target): Scan | undefined {
    const row = this.#scanRow(target)
    if (row?.['settings'] !== settingsDigest(target)) return undefined
    const repeated = this.#repeatedScans.get(target.name)
    // If another process has recorded a scan in the meantime, that scan is newer than the buffered one.
    return parseJson<Scan>(repeated !== undefined && repeated.recorded === row['scan'] ? repeated.text : row['scan'])
  }

  /** Runs many scans. Changed results are written immediately; unchanged results are written together at the end. */
  async batchScans(work: () => Promise<unknown>): Promise<void> {
    this.#scanBatches++
    try {
      await work()
    } finally {
      this.#scanBatches--
      const sql = 'update scans set scan = ? where file = ? and service = ? and destination = ? and scan = ?'
      this.database.transaction(() => {
        for (const {recorded, target, text} of this.#repeatedScans.values())
          this.database.run(sql, text, ...this.#key(target), recorded)
      })
      this.#repeatedScans.clear()
    }
  }

  recordScan(target: Target, result: Listing | NonNullable<Scan['failure']>): void {
    const at = this.now()
    const before = this.scan(target)
    const isOtherDisk = 'replicas' in result && before?.medium !== undefined && before.medium !== result.medium
    const firstAt = isOtherDisk ? at : Math.min(before?.firstAt ?? at, at)
    const scan =
      'replicas' in result
        ? {at, firstAt, seenAt: at, address: result.address, medium: result.medium, device: result.device}
        : {...before, at, firstAt, device: undefined, failure: result}
    const unclaimed = 'replicas' in result ? result.replicas.filter(({origin}) => origin === undefined) : []
    const isUnsigned = unclaimed.length > 0 && unclaimed.every(({isAuthentic}) => !isAuthentic)
    const text = JSON.stringify({...scan, ...(isUnsigned && {isUnsigned})})
    const isRepeated = before !== undefined && text === JSON.stringify({...before, at, seenAt: scan.seenAt})
    if (isRepeated && this.#scanBatches > 0) {
      this.#repeatedScans.set(target.name, {target, recorded: String(this.#scanRow(target)?.['scan']), text})
      return
    }

    this.#repeatedScans.delete(target.name)
    const sql = 'insert or replace into scans values (?, ?, ?, ?, ?)'
    this.database.run(sql, ...this.#key(target), settingsDigest(target), text)
  }

  /**
   * Returns the replicas on the medium that the target had at its latest scan, newest first. Replicas with a date in the future
   * come last, because their real age is unknown.
   */
  replicas(target: Target): Replica[] {
    return [...this.eachReplica(target)]
  }

  /** Like `replicas`, but builds each record only when it is needed. The status of a service needs only the first few. */
  *eachReplica(target: Target): Generator<Replica> {
    const scan = this.scan(target)
    if (scan === undefined && this.#scanRow(target) !== undefined) return
    // Records migrated from an older version have an empty address or disk ID until their first scan.
    const sql = `select replica from replicas where file = ? and service = ? and destination = ?
      and address in ('', coalesce(?, address)) and medium in ('', coalesce(?, medium))
      order by time desc, id`
    const values = [...this.#key(target), scan?.address ?? null, scan?.medium ?? null]
    const replicas = this.database.cached(['replicas'], parseReplica, sql, ...values)
    const now = this.now()
    const scanned = observationsOf(scan)
    for (const isAhead of [false, true]) {
      for (const replica of replicas)
        if (isInFuture(replica.receipt.time, now) === isAhead)
          yield {...replica, observations: [...replica.observations, ...scanned]}
    }
  }

  /** Returns the replicas on the other rotated disks of a target, as they were last seen, newest first. */
  replicasOnOtherMedia(target: Target): Replica[] {
    const {address, medium = ''} = this.scan(target) ?? {}
    if (address === undefined) return []
    const sql = `select replica from replicas where file = ? and service = ? and destination = ?
      and address = ? and medium not in ('', ?) order by time desc, id`
    return this.database.all(sql, ...this.#key(target), address, medium).flatMap((row) => parseReplica(row) ?? [])
  }

  /** Returns the other addresses at which the target has had replicas since a time, in ms since 1970. */
  formerAddresses(target: Target, since: number): string[] {
    const sql = `select distinct address from replicas where file = ? and service = ? and destination = ?
      and address not in ('', ?) and time > ?`
    const address = this.scan(target)?.address
    if (address === undefined) return []
    return this.database.all(sql, ...this.#key(target), address, since).map((row) => String(row['address']))
  }

  /** Records a replica on the medium of the latest scan, with further observations. */
  save(target: Target, replica: Replica, ...more: readonly Observation[]): void {
    const all = [...replica.observations, ...more].filter(({kind}) => kind !== 'scanned' && kind !== 'scan-failed')
    const lastRead = all.findLastIndex(({kind}) => kind === 'read')
    // A repeated observation only updates the time of the previous one, so that a lasting fault does not grow the record.
    const observations = all
      .slice(firstKept(all, lastRead))
      .filter((observation, index, kept) => !isRepeatedBy(observation, kept[index + 1]))
    const {address = '', medium = ''} = this.scan(target) ?? {}
    const {id, time} = replica.receipt
    const values = [...this.#key(target), address, medium, id, time, JSON.stringify({...replica, observations})]
    this.database.transaction(() => {
      this.forget(target, id)
      this.database.run('insert into replicas values (?, ?, ?, ?, ?, ?, ?, ?)', ...values)
    })
  }

  /** Appends an observation. Does nothing if the replica is not recorded, for example because it was just pruned. */
  observe(target: Target, id: string, observation: Observation): void {
    this.database.transaction(() => {
      const replica = this.replicas(target).find(({receipt}) => receipt.id === id)
      if (replica !== undefined) this.save(target, replica, observation)
    })
  }

  forget(target: Target, id: string): void {
    const {address = '', medium = ''} = this.scan(target) ?? {}
    const sql = `delete from replicas where file = ? and service = ? and destination = ? and id = ?
      and address in ('', ?) and medium in ('', ?)`
    this.database.run(sql, ...this.#key(target), id, address, medium)
  }

  /** True if a service has a replica anywhere. */
  hasReplicas(service: string): boolean {
    return this.database.get('select 1 from replicas where file = ? and service = ?', this.file, service) !== undefined
  }

  /** Returns the open and acknowledged findings, oldest first. */
  findings(service?: string): Finding[] {
    const sql = 'select finding from findings where file = ? and service = coalesce(?, service)'
    return this.database
      .all(sql, this.file, service ?? null)
      .flatMap((row) => parseJson<Finding>(row['finding']) ?? [])
      .sort((a, b) => a.openedAt - b.openedAt)
  }

  openFindings(service?: string): Finding[] {
    return this.findings(service).filter(({acknowledgedAt}) => acknowledgedAt === undefined)
  }

  saveFinding(finding: Finding): void {
    const {id, service} = finding
    this.database.put('findings', {file: this.file, service, id, finding: JSON.stringify(finding)})
  }

  forgetFinding({id, service}: Finding): void {
    this.database.run('delete from findings where file = ? and service = ? and id = ?', this.file, service, id)
  }

  history(service: string): History | undefined {
    const row = this.database.get('select history from histories where file = ? and service = ?', this.file, service)
    return row && parseJson<History>(row['history'])
  }

  saveHistory(service: string, history: History): void {
    this.database.run('insert or replace into histories values (?, ?, ?)', this.file, service, JSON.stringify(history))
  }

  /** Deletes the findings and the history of a service that are not valid JSON. Returns true if there were any. */
  dropUnreadable(service: string): boolean {
    const drop = (table: string, column: string): number =>
      this.database.run(
        `delete from ${table} where file = ? and service = ? and not json_valid(${column})`,
        this.file,
        service,
      )
    return drop('findings', 'finding') + drop('histories', 'history') > 0
  }

  /** Returns the backups of a service that every destination must keep. */
  holds(service: string): Hold[] {
    const baselines = this.history(service)?.baselines ?? []
    return [...this.openFindings(service).flatMap(({holds = []}) => holds), ...baselines]
  }

  #scanRow(target: Target) {
    const sql = 'select settings, scan from scans where file = ? and service = ? and destination = ?'
    return this.database.get(sql, ...this.#key(target))
  }

  /**
   * Returns the database key of a target. The primary destination uses the empty name, which no copy destination can
   * have.
   */
  #key({destination, service}: Target): [string, string, string] {
    return [this.file, service.name, destination.isPrimary ? '' : destination.name]
  }
}

/**
 * Hashes the settings of a destination. They are not stored as text, because a repository URL may contain a password.
 */
function settingsDigest({destination, service}: Target): string {
  const {backend, path, repository, root, server, storage} = destination.backup
  const settings = JSON.stringify([backend, path, repository, root, server, storage, service.storage])
  return createHash('sha256').update(settings).digest('base64url')
}

function observationsOf(scan: Scan | undefined): Observation[] {
  const observations: Observation[] = []
  if (scan?.seenAt !== undefined) observations.push({kind: 'scanned', at: scan.seenAt})
  if (scan?.failure !== undefined) observations.push({kind: 'scan-failed', at: scan.at, ...scan.failure})
  return observations
}

/**
 * Returns the index of the oldest observation to keep. A record of damage is kept until a later read with a checksum
 * can disprove it.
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
