/**
 * The candidate that a mistyped word most likely meant; undefined if none is close.
 * @param limit maximum number of typos; default: a third of the word and at least two, but one in words of up to three letters
 */
export function closest(
  word: string,
  candidates: Iterable<string>,
  limit = word.length < 4 ? 1 : Math.max(2, Math.floor(word.length / 3)),
): string | undefined {
  let best: string | undefined
  let bestDistance = limit + 1
  for (const candidate of candidates) {
    if (Math.abs(candidate.length - word.length) >= bestDistance) continue

    const distance = editDistance(word.toLowerCase(), candidate.toLowerCase())
    // A word that has nothing in common with the candidate is not a typo of it, however short both are.
    if (distance < bestDistance && distance < Math.max(word.length, candidate.length)) {
      best = candidate
      bestDistance = distance
    }
  }

  return best
}

/** Start of a hint: `Did you mean "nas"? `; empty if nothing is close. */
export function didYouMean(word: string, candidates: Iterable<string>): string {
  const near = closest(word, candidates)
  return near === undefined || near === word ? '' : `Did you mean "${near}"? `
}

/** Optimal string alignment distance: insertions, deletions, substitutions, and swaps of neighbours. */
function editDistance(a: string, b: string): number {
  let beforePrevious: number[] = []
  let previous = Array.from({length: b.length + 1}, (_, j) => j)
  for (let i = 1; i <= a.length; i++) {
    const current = [i]
    for (let j = 1; j <= b.length; j++) {
      const same = a[i - 1] === b[j - 1]
      let cost = Math.min((previous[j] ?? 0) + 1, (current[j - 1] ?? 0) + 1, (previous[j - 1] ?? 0) + (same ? 0 : 1))
      if (i > 1 && j > 1 && a[i - 1] === b[j - 2] && a[i - 2] === b[j - 1]) {
        cost = Math.min(cost, (beforePrevious[j - 2] ?? 0) + 1)
      }

      current.push(cost)
    }

    beforePrevious = previous
    previous = current
  }

  return previous[b.length] ?? 0
}
