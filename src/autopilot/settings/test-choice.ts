export const PRIORITIES = ['high', 'normal', 'low'] as const
export type Priority = (typeof PRIORITIES)[number]

export interface TestCandidate {
  readonly name: string
  readonly priority: Priority
  /** The numbers of the restore test rounds that included this service, in ascending order. The first round is 0. */
  readonly rounds: readonly number[]
}

/** How often services of each priority get a restore test, relative to each other. */
const WEIGHTS: Readonly<Record<Priority, number>> = {high: 2, normal: 1, low: 1}
/** Number of past restore tests per service that are considered when choosing the next services to test. */
const REMEMBERED = 8

/**
 * Chooses the services for a round of restore tests. Untested services come first. The others take turns, and those
 * with high priority are tested more often. For example, with 10 services and 2 tests per round, each is first tested
 * within 5 rounds, and then at least every 10 rounds.
 */
export function chooseForTest(candidates: readonly TestCandidate[], count: number, round: number): string[] {
  const perRound = Math.min(Math.max(1, count), candidates.length)
  const all = candidates.reduce((sum, {priority}) => sum + WEIGHTS[priority], 0)
  const longest = 2 * Math.ceil(candidates.length / perRound)
  const ranked = candidates.map(({name, priority, rounds}) => {
    const last = rounds.at(-1) ?? -1
    const known = rounds.slice(-REMEMBERED)
    // Among services that never had a restore test, those with low priority come last.
    if (known.length === 0) return {name, last: PRIORITIES.indexOf(priority), due: Number.NEGATIVE_INFINITY}
    const due = (known[0] ?? 0) + (known.length * all) / perRound / WEIGHTS[priority]
    return {name, last, due: round - last >= longest - 1 ? Number.MIN_SAFE_INTEGER : due}
  })
  return ranked
    .sort((a, b) => (a.due === b.due ? a.last - b.last : a.due - b.due))
    .slice(0, perRound)
    .map(({name}) => name)
}
