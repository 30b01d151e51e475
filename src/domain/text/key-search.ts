import {firstSentence, MAX_MATCHES, MAX_SCORE_RATIO, stemsOf, WEIGHT, weightIn} from './word-search.js'

/** A key of a config file. */
export interface KeyHelp {
  /** The map that has the key, e.g. `backup.copies[]`. Empty at the top level. */
  readonly section: string
  readonly name: string
  readonly description: string
}

interface KeyQuery {
  /** The unknown command, flag or key. */
  readonly unknown: string
  /** The words typed around it. They can be names, so they count less. */
  readonly context?: readonly string[]
  /** The map in which an unknown key was written. */
  readonly section?: string
}

/** The factor for a key of the map in which the unknown key was written. */
const SAME_SECTION = 4
/** The factor for each level of nesting, because the general settings are near the top. */
const PER_LEVEL = 0.9
const NAME_FACTOR = {whole: 2, part: 0.7}

/** The full name of a key, as in the reference: `backup.copies[].rate`. */
export const keyPath = ({name, section}: KeyHelp): string => (section === '' ? name : `${section}.${name}`)

/** Finds up to three keys whose name or description has the unknown word, the best first. */
export function searchKeys(keys: readonly KeyHelp[], query: KeyQuery): KeyHelp[] {
  const terms = stemsOf(query.unknown.replaceAll(/(?<=[a-z])(?=[A-Z])/g, ' '))
  const contextTerms = stemsOf(query.context?.join(' ') ?? '')
  const scored = keys.map((key) => {
    const depth = keyPath(key).split('.').length
    const nearness = (key.section === query.section ? SAME_SECTION : 1) * PER_LEVEL ** depth
    return {key, score: weightOf(key, terms, contextTerms) * nearness}
  })
  const sorted = scored.filter(({score}) => score > 0).toSorted((a, b) => b.score - a.score)
  const bestScore = sorted[0]?.score ?? 0

  // The variants of a map, such as the types of notification channels, repeat their keys.
  const matches = new Map<string, KeyHelp>()
  for (const {key, score} of sorted) {
    if (matches.size === MAX_MATCHES || score * MAX_SCORE_RATIO < bestScore) break
    if (!matches.has(keyPath(key))) matches.set(keyPath(key), key)
  }

  return [...matches.values()]
}

function weightOf({description, name, section}: KeyHelp, terms: readonly string[], context: readonly string[]): number {
  const text = {inName: stemsOf(name), inSummary: stemsOf(firstSentence(description))}
  const inDetails = stemsOf(description)
  const weightOfTerm = (term: string) => Math.max(weightIn(text, term), inDetails.includes(term) ? WEIGHT.details : 0)

  const found = terms.map(weightOfTerm).filter((weight) => weight > 0)
  if (found.length === 0) return 0

  const inSection = stemsOf(section)
  const related = context.filter((term) => weightOfTerm(term) > 0 || inSection.includes(term))
  const total = found.reduce((sum, weight) => sum + weight) + related.length * WEIGHT.summary
  return total * (found.length / terms.length) * nameFactor(text.inName, terms)
}

/** Prefers the exact name: `retention` says more about that key than about `retention_days`. */
function nameFactor(inName: readonly string[], terms: readonly string[]): number {
  const typed = inName.filter((word) => terms.includes(word))
  if (typed.length === 0) return 1
  return typed.length === inName.length ? NAME_FACTOR.whole : NAME_FACTOR.part
}
