import type {Guest} from '../guest.js'

/** The criteria that nodes are scored by. */
type ScorePartName = 'affinity' | 'cpu' | 'memory' | 'spread' | 'stay'

/** One criterion of a score: `points` is value times weight. */
export interface ScorePart {
  readonly part: ScorePartName
  /** Value of the criterion, from 0 to 1. Higher is better. */
  readonly value: number
  readonly weight: number
  readonly points: number
}

type ScoreWeights = Readonly<Record<ScorePartName, number>>

/**
 * Memory counts most. Separating similar guests is more important than idle CPUs. Staying on the present node decides between
 * almost equal nodes.
 */
const SCORE_WEIGHTS: ScoreWeights = {memory: 100, spread: 30, affinity: 20, cpu: 20, stay: 10}

export interface Score {
  /** The sum of all points. */
  readonly score: number
  readonly parts: readonly ScorePart[]
}

/** Calculates the total score; unknown values are ignored. */
export function calculateScore(
  values: Readonly<Partial<Record<ScorePartName, number>>>,
  weights = SCORE_WEIGHTS,
): Score {
  const parts: ScorePart[] = []
  let score = 0
  for (const part of ['memory', 'spread', 'affinity', 'cpu', 'stay'] as const) {
    const value = values[part]
    if (value === undefined) continue

    const points = value * weights[part]
    score += points
    parts.push({part, value, weight: weights[part], points})
  }

  return {score, parts}
}

/** Free share of a node's memory after `usedBytes` are used, 0..1. */
export function freeShare(usedBytes: number, totalBytes: number): number {
  return totalBytes <= 0 ? 0 : Math.min(1, Math.max(0, 1 - usedBytes / totalBytes))
}

/** A name without the number at its end: `web` for `web-1`, `web2` or `web-03`; undefined without a number. */
export function nameGroup(name: string | undefined): string | undefined {
  return /^(.*[^\d-])-?\d+$/.exec(name ?? '')?.[1]
}

type Named = Pick<Guest, 'name' | 'node' | 'tags' | 'template' | 'vmid'>

/**
 * Returns the guests that are similar to a guest: those in the same name group, or else those with a common tag.
 * @param guest `vmid` is 0 for a new guest
 */
export function findSimilarGuests<G extends Named>(
  guest: {readonly name?: string | undefined; readonly tags?: readonly string[]; readonly vmid: number},
  guests: readonly G[],
): {readonly group: string; readonly guests: readonly G[]} | undefined {
  const others = guests.filter((other) => !other.template && other.vmid !== guest.vmid)
  const group = nameGroup(guest.name)
  const named = group === undefined ? [] : others.filter((other) => nameGroup(other.name) === group)
  if (group !== undefined && named.length > 0) return {group, guests: named}

  const tags = guest.tags ?? []
  const tagged = others.filter((other) => other.tags.some((tag) => tags.includes(tag)))
  return tagged.length === 0 ? undefined : {group: tags.join(', '), guests: tagged}
}

/** Rounds a score for output. */
export function readable(value: number): number {
  return Math.round(value * 1000) / 1000
}

export function readableParts(parts: readonly ScorePart[]): ScorePart[] {
  return parts.map((entry) => ({...entry, value: readable(entry.value), points: readable(entry.points)}))
}
