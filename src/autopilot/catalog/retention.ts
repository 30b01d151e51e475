import {decideRetention, keepsAll, type Retention} from '../../domain/backup/retention.js'
import type {Hold, Replica} from './records.js'
import {assess, isUsable} from './verdict.js'

export interface RetentionRules {
  readonly retention: Retention
  readonly timeZone: string
  readonly holds: readonly Hold[]
  /**
   * Replicas dated after this time (ms since 1970) come from a wrong clock. Retention neither counts nor deletes them.
   */
  readonly until: number
}

/**
 * Returns the replicas of one target that retention deletes. It never returns a held or protected replica, the newest intact one,
 * one that has changed and awaits a read, or one in a damaged repository that may itself be intact. Damaged replicas are counted
 * separately: they expire, but never displace good ones.
 */
export function expiredReplicas(replicas: readonly Replica[], rules: RetentionRules): Replica[] {
  const {holds, retention, timeZone, until} = rules
  if (keepsAll(retention)) return []
  const counted = replicas.flatMap((replica) => {
    const {condition, isUncertain} = assess(replica)
    if (condition === 'missing' || condition === 'changed' || isUncertain || replica.receipt.time > until) return []
    const group = isUsable({condition}) ? 'good' : 'bad'
    return {replica, condition, group, time: replica.receipt.time / 1000, protected: replica.protection === 'user'}
  })

  const newestIntact = newest(counted.flatMap(({condition, replica}) => (condition === 'intact' ? replica : [])))
  const kept = new Set([newestIntact, ...holds.flatMap((hold) => heldReplicas(replicas, hold))])
  return decideRetention(counted, retention, timeZone)
    .filter(({item, mark}) => mark === 'remove' && !kept.has(item.replica))
    .map(({item}) => item.replica)
}

/**
 * Returns the replicas of one target that holds keep: each held backup and, if that is not usable at this target, the
 * newest earlier one.
 */
export function heldReplicas(replicas: readonly Replica[], hold: Hold): Replica[] {
  const same = replicas.filter(({receipt}) => receipt.run === hold.run)
  if (same.some((replica) => isUsable(assess(replica)))) return same
  const substitute = newest(
    replicas.filter((replica) => replica.receipt.time <= hold.time && isUsable(assess(replica))),
  )
  return substitute === undefined ? same : [...same, substitute]
}

function newest(replicas: readonly Replica[]): Replica | undefined {
  return replicas.toSorted((a, b) => b.receipt.time - a.receipt.time)[0]
}
