import {randomUUID} from 'node:crypto'
import {compact} from '../../domain/compact.js'
import {CLOCK_TOLERANCE_MS} from '../../domain/time/clock.js'
import {DAY_MS} from '../../domain/time/duration.js'
import type {Database} from '../core/state/database.js'
import {hasDeclaredStop, STOP} from '../core/state/declared-stop.js'
import type {ValueStore} from '../core/state/stored-value.js'
import {EVERYTHING, Mutes} from './mutes.js'
import {audibleOccurrences, changedAt, severityOf, type Ending, type Problem, type Report} from './problem.js'
import {ProblemRecords} from './records.js'
import {isSameSubject, renamedSubject, isChannel, type Subject, type SubjectId} from './subject.js'

const MAX_OCCURRENCES = 50
const HISTORY_MS = 400 * DAY_MS

/** The subjects that a source has examined. Leave out what it could not examine. */
export type Scope = readonly SubjectId[] | ((problem: Problem) => boolean)

/** The ending of a problem whose cause is fixed. It sends an all-clear. */
export const recovered = (text: Ending['text']): Ending => ({event: 'service_recovered', text})

/**
 * Knows what is wrong now, and what was. Sources report to it, and every output reads it. It sends nothing: the outbox
 * follows its changes.
 */
export class Ledger {
  readonly mutes: Mutes
  private readonly records: ProblemRecords

  constructor(
    private readonly database: Database,
    private readonly now: () => number,
    private readonly values: ValueStore,
  ) {
    this.mutes = new Mutes(database, now)
    this.records = new ProblemRecords(database)
  }

  /**
   * Records what a source has found, and closes the other problems in its scope. Call it in the transaction that records
   * the evidence, so that a crash cannot separate the two.
   * @returns the problems that it has closed
   */
  report(
    scope: Scope,
    current: readonly Report[],
    ending: Ending | ((problem: Problem) => Ending) = recovered('the problem is resolved'),
  ): Problem[] {
    const isOver = (problem: Problem): boolean =>
      covers(scope, problem) && !current.some(({subject}) => isSameSubject(subject, problem.subject))
    // Most calls change nothing, and need not wait for the write lock.
    if (current.length === 0 && !this.records.open().some(isOver)) return []

    return this.database.transaction(() => {
      const over = this.records.open().filter(isOver)
      const closed = over.map((problem) => this.close(problem, typeof ending === 'function' ? ending(problem) : ending))
      for (const report of current) this.record(report)

      if (closed.length > 0) this.records.deleteClosedBefore(this.now() - HISTORY_MS)
      return closed
    })
  }

  /** Returns the open problems, oldest first. The outage of a service that the owner has since stopped is left out. */
  open(): Problem[] {
    return this.records.open().filter((problem) => !this.isIntended(problem))
  }

  /** Returns the open problems of nodes, storages, connections and this machine, without mere notices. */
  infrastructure(): Problem[] {
    return this.open().filter((problem) => {
      const {subject} = problem
      const isInfrastructure = subject.service === undefined && subject.kind !== 'finding' && !isChannel(subject)
      return isInfrastructure && severityOf(problem) !== 'info'
    })
  }

  /** Returns the open problem of a subject. */
  find(subject: SubjectId): Problem | undefined {
    return this.records.open().find((problem) => isSameSubject(problem.subject, subject))
  }

  /** Returns closed problems, newest first. */
  history(limit: number): Problem[] {
    return this.records.closed(limit)
  }

  /** Returns the problems of a kind of subject that have ended after a time, oldest first. */
  endedSince(kind: SubjectId['kind'], time: number): Problem[] {
    return this.records.closedSince(kind, time)
  }

  /** Returns the outages that `open` leaves out, as if the stop of their service had closed them. */
  endedByStop(): Problem[] {
    return this.records
      .open()
      .filter((problem) => this.isIntended(problem))
      .map((problem) => {
        const {at} = STOP.get(this.values, problem.subject.key)!
        return {...problem, closed: {at, text: 'the service was stopped on purpose'}}
      })
  }

  /** Returns the latest thread of a subject, oldest first. */
  threadOf(subject: SubjectId): Problem[] {
    const latest = this.records.latest(subject)
    return latest === undefined ? [] : this.records.thread(latest.thread)
  }

  /** Returns the problems of a thread, oldest first. */
  thread(thread: string): Problem[] {
    return this.records.thread(thread)
  }

  /** Returns the threads that have changed, or are still open, in the order of their last change. */
  pendingThreads(): string[] {
    return this.records.pendingThreads()
  }

  /** Leaves a thread out of `pendingThreads` until it changes again. */
  settle(thread: string): void {
    this.records.settle(thread)
  }

  /**
   * Returns until when a subject is muted, in ms since 1970, or undefined if it is not. The mute of a service covers all
   * that belongs to it. Infinity means until it recovers. Such a mute covers no finding, which it could hide forever.
   */
  mutedUntil({kind, name, service}: Omit<Subject, 'key'>): number | undefined {
    const mutes = this.mutes.all()
    const ends = compact([EVERYTHING, name, service].map((muted) => muted !== undefined && mutes.get(muted)))
    const applying = ends.filter((until) => until !== Infinity || kind !== 'finding')
    return applying.length === 0 ? undefined : Math.max(...applying)
  }

  /** Moves the problems of a service to its new name. They replace those that an earlier service had under that name. */
  renameService(from: string, to: string): void {
    this.forgetService(to)
    for (const problem of this.records.ofService(from)) {
      this.records.save({...problem, subject: renamedSubject(problem.subject, from, to)}, false)
    }
  }

  /** Deletes the problems of a service, also from the history. */
  forgetService(service: string): void {
    for (const problem of this.records.ofService(service)) this.records.delete(problem)
  }

  private record({isNew = false, isSilent = false, subject, ...description}: Report): void {
    const latest = this.records.latest(subject)
    const occurrence = {...description, ...(isSilent && {isSilent}), at: this.timeAfter(latest)}
    if (latest === undefined || latest.closed !== undefined) {
      const thread = latest?.closed?.event === undefined ? randomUUID() : latest.thread
      const opened = {id: this.records.nextId(), thread, openedAt: description.since ?? occurrence.at}
      return this.records.save({...description, ...opened, subject, occurrences: [occurrence]}, true)
    }

    const {id, occurrences, openedAt, thread} = latest
    const isFirstAlert = !isSilent && audibleOccurrences(latest).length === 0
    if (!isNew && !isFirstAlert && description.code === latest.code) {
      return this.records.save({...description, id, thread, openedAt, subject: latest.subject, occurrences}, false)
    }

    // The first occurrence stays, because alerts say when and how the problem began.
    const kept = occurrences.length < MAX_OCCURRENCES ? occurrences : occurrences.toSpliced(1, 1)
    this.records.save({...description, id, thread, openedAt, subject, occurrences: [...kept, occurrence]}, true)
  }

  private close(problem: Problem, ending: Ending): Problem {
    const {subject} = problem
    const wasMuted = this.mutedUntil(subject) !== undefined
    if (ending.event !== undefined && subject.kind !== 'finding') this.mutes.endAtRecovery(subject.name)

    const closed = {...problem, closed: {...ending, at: this.timeAfter(problem), wasMuted}}
    this.records.save(closed, true)
    return closed
  }

  /** Such an outage stays open, so that the channels which got its alert get the all-clear when the service runs again. */
  private isIntended({subject: {key, kind}}: Problem): boolean {
    return (kind === 'service' || kind === 'external') && hasDeclaredStop(this.values, key)
  }

  /** Returns the time, but at least 1 ms after the last change of a problem, unless the clock has jumped far back. */
  private timeAfter(problem: Problem | undefined): number {
    const now = this.now()
    const last = problem === undefined ? -Infinity : changedAt(problem)
    return last > now + CLOCK_TOLERANCE_MS ? now : Math.max(now, last + 1)
  }
}

function covers(scope: Scope, problem: Problem): boolean {
  return typeof scope === 'function' ? scope(problem) : scope.some((subject) => isSameSubject(subject, problem.subject))
}
