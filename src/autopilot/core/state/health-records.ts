import {defined} from '../../../domain/defined.js'
import type {HealthState, Health} from '../settings/health.js'
import {monitored, type Monitored, type MonitoredKind} from '../settings/monitored.js'
import type {Database, Row} from './database.js'

const HOUR_MS = 3_600_000
const RESULTS_MS = 48 * HOUR_MS
const HOURS_MS = 90 * 24 * HOUR_MS
/**
 * Unchanged health check results are written to the database in batches, at this interval in ms. Keep it short, or the
 * stored results will look outdated.
 */
const BATCH_MS = 60_000
/**
 * Health check results are indexed in time buckets of this length, in ms. The value must match the SQL index
 * `results_by_period`.
 */
const PERIOD_MS = 600_000
const SERVICE_ID = "(select id from health where kind = 'service' and key = ?)"

export interface CheckedHour {
  /** Start of the hour, in ms since 1970. */
  readonly time: number
  readonly checks: number
  readonly failures: number
  /** Average response time of the successful checks. */
  readonly responseMs?: number
}

interface CheckResult {
  readonly health: Health
  /** When the health check result was recorded, in ms since 1970. */
  readonly time: number
}

/**
 * Stores health check results: the latest state of each monitored item, individual results for two days, and hourly
 * totals for three months.
 */
export class HealthRecords {
  /** Buffered check results that are not written to the database yet, oldest first. */
  private batch: CheckResult[] = []
  private writtenAt = Number.NEGATIVE_INFINITY
  private prunedHour: number | undefined
  private pastTotals: {readonly range: string; readonly rows: readonly Row[]} | undefined

  constructor(private readonly database: Database) {}

  /** Returns the latest health of every monitored item by name, including results not yet written to the database. */
  last(): Map<string, Health> {
    const rows = this.database.cached(['health'], healthIn, 'select * from health')
    const latest = new Map(rows.map((health) => [health.name, health]))
    // Use an unsaved health check result only if it agrees with the state in the database. If they differ, another
    // process has recorded a change since.
    for (const {health} of this.batch) if (confirms(health, latest.get(health.name))) latest.set(health.name, health)
    return latest
  }

  /** Returns the latest health of one item. */
  of({key, kind}: {readonly kind: string; readonly key: string}): Health | undefined {
    return this.last()
      .values()
      .find((health) => health.kind === kind && health.key === key)
  }

  /**
   * Records health check results. Must be called in a transaction.
   * @param mayWait allows results that change nothing to be buffered in memory for about a minute. The caller must then
   * call `flush` when it is done.
   */
  add(results: readonly Health[], now: number, {mayWait = false} = {}): void {
    const added = results.map((health) => ({health, time: now}))
    const isEarly = mayWait && Math.abs(now - this.writtenAt) < BATCH_MS
    if (isEarly && results.every((health) => confirms(health, this.recorded(health)))) {
      this.batch.push(...added)
      return
    }

    // Write the buffered health check results first, so that all results are stored in chronological order.
    this.flush()
    for (const result of added) {
      this.saveState(result.health)
      this.saveHistory(result)
    }

    this.writtenAt = now
    this.prune(now)
  }

  /** Writes the buffered check results to the database. */
  flush(): void {
    if (this.batch.length === 0) return

    this.database.transaction(() => {
      for (const result of this.batch) {
        if (confirms(result.health, this.recorded(result.health))) this.saveState(result.health)

        this.saveHistory(result)
      }
    })
    this.batch = []
  }

  /** Deletes the health state of items that are no longer monitored. */
  forget(gone: readonly Monitored[]): void {
    for (const {key, kind} of gone) this.database.run('delete from health where kind = ? and key = ?', kind, key)
  }

  /** Discards the last result of a service that is no longer checked. Its history stays, in case it comes back. */
  reset({key, kind}: Monitored): void {
    const sql = `update health set state = 'unknown', count = 0, problem = null, cause = null, cause_key = null
      where kind = ? and key = ?`
    this.database.run(sql, kind, key)
  }

  /** Returns the hourly totals of a service's health checks. */
  hours(service: string, since: number): CheckedHour[] {
    // The table is indexed by hour first and by service second. Look up each hour separately, because a range query
    // would scan the rows of all services.
    const sql = `with recursive recorded (start) as (
        select min(hour) from hours where hour >= ?
        union all select (select min(hour) from hours where hour > start) from recorded where start is not null)
      select hour, checks, failures, response_ms from recorded cross join hours on hour = start and health = ${SERVICE_ID}
      order by hour`
    return this.database.all(sql, since, service).map((row) => hourOf(row))
  }

  /** Returns the most recent health checks of a service, oldest first. Failed checks have no response time. */
  checks(service: string, limit: number): {readonly time: number; readonly responseMs?: number}[] {
    return this.database
      .all(`${selectResults('time, response_ms')} order by time desc limit ?`, service, limit)
      .map((row) => ({
        time: Number(row['time']),
        ...defined({responseMs: (row['response_ms'] ?? undefined) as number | undefined}),
      }))
      .reverse()
  }

  /** Returns the average response times of a service, which are available for two days. */
  responses(service: string, since: number, stepMs: number): {readonly time: number; readonly responseMs: number}[] {
    const sql = `${selectResults('time - time % ? as step, avg(response_ms) as response_ms')}
      where time >= ? and response_ms is not null group by step order by step`
    return this.database
      .all(sql, stepMs, service, since)
      .map((row) => ({time: Number(row['step']), responseMs: Math.round(Number(row['response_ms']))}))
  }

  /**
   * Returns the fraction of successful checks since a given time for each monitored item, by name. Times are in ms
   * since 1970.
   */
  uptime(since: number, now: number): Map<string, number> {
    const sumsOf = (from: number, to: number): Row[] =>
      this.database.all(
        `select kind, key, checks, failures from health join (
           select health, sum(checks) as checks, sum(failures) as failures from hours where hour >= ? and hour < ? group by health)
         on id = health`,
        from,
        to,
      )
    // Cache the uptime totals of completed hours. Always query the current and the previous hour, because they can
    // still get new check results.
    const first = Math.ceil(since / HOUR_MS) * HOUR_MS
    const recent = Math.max(first, startOfHour(now) - HOUR_MS)
    const range = `${first} ${recent}`
    if (this.pastTotals?.range !== range) this.pastTotals = {range, rows: sumsOf(first, recent)}

    const totals = new Map<string, {checks: number; failures: number}>()
    for (const row of [...this.pastTotals.rows, ...sumsOf(recent, Number.MAX_SAFE_INTEGER)]) {
      const {name} = monitoredIn(row)
      const {checks = 0, failures = 0} = totals.get(name) ?? {}
      totals.set(name, {checks: checks + Number(row['checks']), failures: failures + Number(row['failures'])})
    }

    return new Map([...totals].map(([name, {checks, failures}]) => [name, 1 - failures / checks]))
  }

  private recorded({key, kind}: Monitored): Health | undefined {
    const row = this.database.get('select * from health where kind = ? and key = ?', kind, key)
    return row && healthIn(row)
  }

  private saveState({cause, checkedAt, count, key, kind, problem, responseMs, since, state}: Health): void {
    const sql = `insert into health (kind, key, state, since, checked_at, count, problem, cause, cause_key, response_ms)
      values (?, ?, ?, ?, ?, ?, ?, ?, ?, ?)
      on conflict (kind, key) do update set state = excluded.state, since = excluded.since,
        checked_at = excluded.checked_at, count = excluded.count, problem = excluded.problem, cause = excluded.cause,
        cause_key = excluded.cause_key, response_ms = excluded.response_ms`
    const details = [problem, cause?.kind, cause?.key, responseMs].map((value) => value ?? null)
    this.database.run(sql, kind, key, state, since, checkedAt, count, ...details)
  }

  /**
   * Adds a check result to the uptime history. Results are skipped during planned downtime, if the check could not
   * run, or if a dependency is down.
   */
  private saveHistory({health: {key, kind, responseMs, state}, time}: CheckResult): void {
    if (state !== 'down' && state !== 'failing' && state !== 'up') return

    const row = this.database.get('select id from health where kind = ? and key = ?', kind, key)
    if (row === undefined) return

    const id = Number(row['id'])
    this.database.run('insert or replace into results values (?, ?, ?)', time, id, responseMs ?? null)
    const sql = `insert into hours values (?, ?, 1, ?, ?) on conflict do update set
      checks = checks + 1, failures = failures + excluded.failures, response_ms = response_ms + excluded.response_ms`
    this.database.run(sql, startOfHour(time), id, state === 'up' ? 0 : 1, responseMs ?? 0)
  }

  /**
   * Deletes expired health check history, at most once an hour. Deleting each row as soon as it expires would rewrite
   * the same database pages repeatedly.
   */
  private prune(now: number): void {
    const hour = startOfHour(now)
    if (hour === this.prunedHour) return

    this.database.run('delete from results where time < ?', now - RESULTS_MS)
    this.database.run('delete from hours where hour < ?', now - HOURS_MS)
    this.prunedHour = hour
  }
}

const startOfHour = (time: number): number => time - (time % HOUR_MS)

const monitoredIn = ({key, kind}: Row): Monitored => monitored(kind as MonitoredKind, String(key))

/**
 * True if a new health check result changes nothing in the recorded health state, apart from details such as the time
 * of the check.
 */
function confirms(result: Health, recorded: Health | undefined): boolean {
  return (
    recorded !== undefined &&
    result.checkedAt >= recorded.checkedAt &&
    result.state === recorded.state &&
    result.since === recorded.since &&
    result.count === recorded.count &&
    result.cause?.name === recorded.cause?.name
  )
}

/**
 * Builds the SQL query for the health check results of one service, whose name is a query parameter. It reads one time
 * bucket at a time, so that SQLite can use its index.
 */
function selectResults(columns: string): string {
  const firstPeriod = `select time / ${PERIOD_MS} from results`
  return `with recursive periods (period) as (
      select (${firstPeriod} order by time limit 1)
      union all select (${firstPeriod} where time >= (period + 1) * ${PERIOD_MS} order by time limit 1)
        from periods where period is not null)
    select ${columns} from periods cross join results indexed by results_by_period
      on time / ${PERIOD_MS} = +period and health = ${SERVICE_ID}`
}

function healthIn(row: Row): Health {
  const {key, kind, name} = monitoredIn(row)
  return {
    kind,
    key,
    name,
    state: row['state'] as HealthState,
    since: Number(row['since']),
    checkedAt: Number(row['checked_at']),
    count: Number(row['count']),
    ...defined({
      problem: (row['problem'] ?? undefined) as string | undefined,
      cause: row['cause'] === null ? undefined : monitoredIn({kind: row['cause']!, key: row['cause_key']!}),
      responseMs: (row['response_ms'] ?? undefined) as number | undefined,
    }),
  }
}

function hourOf(row: Row): CheckedHour {
  const [checks, failures, sum] = [Number(row['checks']), Number(row['failures']), Number(row['response_ms'])]
  return {
    time: Number(row['hour']),
    checks,
    failures,
    ...(sum > 0 && checks > failures && {responseMs: Math.round(sum / (checks - failures))}),
  }
}
