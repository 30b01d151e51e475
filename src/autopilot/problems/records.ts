import {parseJson, type Database, type Row} from '../core/state/database.js'
import {withAdvice, withStoredAdvice} from '../core/state/stored-advice.js'
import type {Problem} from './problem.js'
import type {SubjectId} from './subject.js'

/** How many problems of a thread are read. Alerts look back only for some hours. */
const THREAD_LENGTH = 25
const NEXT_CHANGE = '(select coalesce(max(pending), 0) + 1 from problems where pending is not null)'

/** The table of problems. Only the ledger uses it. */
export class ProblemRecords {
  constructor(private readonly database: Database) {}

  open(): readonly Problem[] {
    return this.database.cached(['problems'], problemOf, 'select * from problems where closed_at is null order by id')
  }

  /** Returns the closed problems, newest first. */
  closed(limit: number): Problem[] {
    return this.select('where closed_at is not null order by closed_at desc, id desc limit ?', limit)
  }

  /** Returns the problems of a kind of subject that were closed after a time, oldest first. */
  closedSince(kind: SubjectId['kind'], time: number): Problem[] {
    return this.select('where kind = ? and closed_at > ? order by id', kind, time)
  }

  ofService(service: string): Problem[] {
    return this.select("where iif(json_valid(problem), problem ->> '$.subject.service', null) = ?", service)
  }

  latest({key, kind}: SubjectId): Problem | undefined {
    return this.select('where kind = ? and key = ? order by closed_at is null desc, id desc limit 1', kind, key)[0]
  }

  /** Returns the last problems of a thread, oldest first. */
  thread(thread: string): Problem[] {
    return this.select('where thread = ? order by id desc limit ?', thread, THREAD_LENGTH).reverse()
  }

  /** Returns the threads that may still need a notification, in the order of their last change. */
  pendingThreads(): string[] {
    const sql = 'select thread from problems where pending is not null group by thread order by max(pending)'
    return this.database.all(sql).map((row) => String(row['thread']))
  }

  settle(thread: string): void {
    this.database.run('update problems set pending = null where thread = ? and pending is not null', thread)
  }

  nextId(): number {
    return Number(this.database.get('select coalesce(max(id), 0) + 1 as id from problems')?.['id'])
  }

  /** @param isNews true if the change may need a notification */
  save({id, thread, ...problem}: Problem, isNews: boolean): void {
    const {closed, subject} = problem
    const json = JSON.stringify(withStoredAdvice(problem))
    const row = {id, kind: subject.kind, key: subject.key, thread, closed_at: closed?.at ?? null, problem: json}
    this.database.put('problems', row)
    if (isNews) this.database.run(`update problems set pending = ${NEXT_CHANGE} where id = ?`, id)
  }

  delete({id}: Problem): void {
    this.database.run('delete from problems where id = ?', id)
  }

  /** @param time in ms since 1970 */
  deleteClosedBefore(time: number): void {
    this.database.run('delete from problems where closed_at < ? and pending is null', time)
  }

  private select(clauses: string, ...values: readonly (number | string)[]): Problem[] {
    const rows = this.database.all(`select * from problems ${clauses}`, ...values)
    return rows.map((row) => problemOf(row)).filter((problem) => problem !== undefined)
  }
}

function problemOf({id, problem, thread}: Row): Problem | undefined {
  const stored = parseJson<Problem>(problem)
  return stored && {...withAdvice(stored), id: Number(id), thread: String(thread)}
}
