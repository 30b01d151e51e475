/** How a typed word is matched against help texts: those of commands and flags, and those of config keys. */

/** The stems of a name, and of the first sentence of its description. */
export interface SearchText {
  readonly inName: readonly string[]
  readonly inSummary: readonly string[]
}

export const MAX_MATCHES = 3
/** A match is dropped if the best one scores this many times higher. */
export const MAX_SCORE_RATIO = 3

/** Scores for the place in which a word occurs. */
export const WEIGHT = {name: 5, partOfName: 3, startOfSummary: 3, summary: 2, details: 1}
/** The number of words that count as the start of a summary. */
const START_WORDS = 2

const STOP_WORDS = new Set('an and are as at be by for from if in is it its of on or that the this to with'.split(' '))

/** Reduces a word to a form that its plural and its tenses share: `orphans` and `orphaned` become `orphan`. */
function stem(word: string): string {
  return word
    .replace(/(?<=..)ie[sd]$/, 'y')
    .replace(/(?<=.[^su])s$/, '')
    .replace(/(?<=...)(ing|ed|ion|e)$/, '')
    .replace(/(?<=..)([glnpt])\1$/, '$1')
}

/** The distinct stems of a text's words, without numbers and words such as "the". */
export function stemsOf(text: string): string[] {
  const words = text.toLowerCase().match(/[a-z]{2,}/g) ?? []
  return [...new Set(words.filter((word) => !STOP_WORDS.has(word)).map(stem))]
}

/** The first sentence or line of a description. */
export function firstSentence(text: string): string {
  return text.split(/(?<=[\w)"`]\.)(?<!e\.g\.)\s+|\n/, 1)[0] ?? ''
}

/** True for an abbreviation such as `cert`, or a name with a short prefix such as `fstrim`. */
const isPartOf = (name: string, term: string): boolean =>
  term.length >= 3 && (name.startsWith(term) || name.slice(2) === term)

/** The `WEIGHT` of a stem in a name and its summary, or 0 if neither has it. */
export function weightIn({inName, inSummary}: SearchText, term: string, synonyms: readonly string[] = []): number {
  if (inName.includes(term)) return WEIGHT.name
  if (inName.some((name) => isPartOf(name, term))) return WEIGHT.partOfName
  if (inSummary.slice(0, START_WORDS).includes(term)) return WEIGHT.startOfSummary

  const hasSynonym = synonyms.some((word) => inName.includes(word) || inSummary[0] === word)
  return hasSynonym || inSummary.includes(term) ? WEIGHT.summary : 0
}
