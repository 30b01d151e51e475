import {decideRetention, keepsAll, type Retention} from '../../../domain/backup/retention.js'
import {clockOf} from '../../../domain/time/zone.js'
import type {Hold, Replica} from '../../core/state/catalog-records.js'
import {assess, isStored, isUsable, problemOf} from './verdict.js'

interface RetentionRules {
  readonly retention: Retention
  readonly timeZone: string
  readonly holds: readonly Hold[]
  /**
   * A backup dated after this time (ms since 1970) was made while a clock was wrong. The retention policy neither
   * counts nor deletes such backups.
   */
  readonly until: number
}

/**
 * Returns the backups that the retention policy deletes, for one service at one destination. It always keeps:
 * - the newest intact backup, and the newest one without a problem such as an unmounted disk
 * - backups protected by the user, or because of possible data loss
 * - backups modified since their last verification
 * - possibly intact backups in a damaged repository
 * - the first backup of files, for as long as a daily policy keeps its day
 *
 * The policy is applied to good and damaged backups separately, so a damaged one never displaces a good one.
 */
export function expiredReplicas(replicas: readonly Replica[], rules: RetentionRules): Replica[] {
  const {holds, retention, timeZone, until} = rules
  if (keepsAll(retention)) return []

  const counted = []
  for (const replica of replicas) {
    const {condition, hasChanged, isUncertain} = assess(replica)
    if (condition === 'missing' || hasChanged || isUncertain || replica.receipt.time > until) continue

    const group = isUsable({condition}) ? 'good' : 'bad'
    counted.push({
      replica,
      group,
      time: replica.receipt.time / 1000,
      protected: replica.protection === 'user',
    })
  }

  const intact = counted.map(({replica}) => replica).filter((replica) => isIntact(replica))
  const stored = counted.map(({replica}) => replica).filter((replica) => isStored(replica))
  const complete = counted.map(({replica}) => replica).filter((replica) => isComplete(replica))
  const kept = new Set([
    newest(intact),
    newest(stored),
    newest(complete),
    ...holds.flatMap((hold) => heldReplicas(replicas, hold)),
  ])
  const removed = new Set(
    decideRetention(counted, retention, timeZone)
      .filter(({item, mark}) => mark === 'remove' && !kept.has(item.replica))
      .map(({item}) => item.replica),
  )

  // On the first day there is no daily backup to fall back on, so a few more runs would erase a deleted file for good.
  const [first, ...later] = complete.toSorted((a, b) => a.receipt.time - b.receipt.time)
  const hasFiles = first?.receipt.components?.some(({files}) => files !== undefined) === true
  if (hasFiles && (retention.daily ?? 0) > 0) {
    const clock = clockOf(timeZone)
    const dayOf = ({receipt}: Replica): string => {
      const {day, month, year} = clock(receipt.time / 1000)
      return [year, month, day].join('-')
    }

    if (later.some((replica) => !removed.has(replica) && dayOf(replica) === dayOf(first))) removed.delete(first)
  }

  return [...removed]
}

/**
 * Returns the backups at one destination that a `Hold` protects from pruning. Normally, these are the backups from the
 * run `hold.run`. If none of them is usable, the last usable backup before that run is protected too.
 */
export function heldReplicas(replicas: readonly Replica[], hold: Hold): Replica[] {
  const same = replicas.filter(({receipt}) => receipt.run === hold.run)
  if (same.some((replica) => isUsable(assess(replica)))) return same

  const substitute = newest(
    replicas.filter((replica) => replica.receipt.time <= hold.time && isUsable(assess(replica))),
  )
  return substitute === undefined ? same : [...same, substitute]
}

/**
 * True if no other backup could take the place of the one from `run`. That is so for the last intact backup, the last
 * one without a problem, the last one that is both, and the last usable one.
 */
export function isLastGood(replicas: readonly Replica[], run: string): boolean {
  const intact = replicas.filter((replica) => isIntact(replica))
  const groups = [
    intact,
    replicas.filter((replica) => isComplete(replica)),
    intact.filter((replica) => isComplete(replica)),
    replicas.filter((replica) => isUsable(assess(replica))),
  ]
  return groups.some((group) => group.length > 0 && group.every(({receipt}) => receipt.run === run))
}

function isIntact(replica: Replica): boolean {
  return assess(replica).condition === 'ok'
}

function isComplete(replica: Replica): boolean {
  return isUsable(assess(replica)) && !problemOf(replica.receipt)
}

function newest(replicas: readonly Replica[]): Replica | undefined {
  return replicas.toSorted((a, b) => b.receipt.time - a.receipt.time)[0]
}
