import {searchKeys, type KeyHelp} from '../domain/text/key-search.js'
import {MAX_MATCHES, MAX_SCORE_RATIO, stemsOf, WEIGHT, weightIn} from '../domain/text/word-search.js'
import type {HelpEntry, HelpIndex, IndexedCommand} from './help-index.js'
import {COMMAND_WORDS, READ_ONLY_COMMANDS, TOPIC_WORDS} from './hooks/other-words.js'

export interface HelpQuery {
  /** The topic or command that was understood, without `proxmox`: `vm`, `nic`. */
  readonly known: readonly string[]
  /** The unknown word. A flag has its dashes. */
  readonly unknown: string
  /** The words after an unknown command. They can be verbs or names, so they only affect the order. */
  readonly following?: readonly string[]
  /** True if the typed command can do it in another way. Other commands then count only if they change settings. */
  readonly isAnswered?: boolean
}

export interface HelpMatch {
  readonly command: IndexedCommand
  readonly entry: HelpEntry
}

/** Factors for the distance from the typed command. */
const NEARNESS = {sameCommand: 8, sameTopic: 3, sameNoun: 2, elsewhere: 1}

const ASKS_FOR_LOSS = new Set(
  stemsOf(`apply clean clear del delete destroy discard drop erase force kill overwrite prune purge recover remove
    replace reset restore revert revoke rm rollback stop undo unset wipe`),
)
/** These say nothing about what may be lost: `start --force` does not ask for `delete --force`. */
const VAGUE_WORDS = new Set(stemsOf('apply force'))
/** Words that reverse or limit the next one. A match for only the other word can be the opposite of what was typed. */
const QUALIFIERS = new Set(stemsOf('dont exclude keep max min never no non not preserve un without'))
/** Words that people type before the name of a setting. */
const SETTING_WORDS = new Set('change config configure get set setting settings show'.split(' '))

const pathOf = ({id}: IndexedCommand): string[] => id.replace(/^proxmox:/, '').split(':')
const isGuest = (noun = ''): boolean => ['guest', 'lxc', 'vm'].includes(noun)
const isReadOnly = (verb = ''): boolean => READ_ONLY_COMMANDS.has(verb)
/** `pve1` and `local:iso/debian.iso` are names, which say nothing about the command. */
const isProperName = (word: string): boolean => !word.startsWith('-') && /[\d./:@]/.test(word)

/** Finds up to three commands, flags or arguments whose help has the unknown word, the best first and one per command. */
export function searchHelp(index: HelpIndex, query: HelpQuery): HelpMatch[] {
  if (isProperName(query.unknown)) return []

  const terms = stemsOf(query.unknown)
  const matches = rank(index, query, terms)
  return matches.length > 0 || terms.length !== 1 ? matches : rank(index, query, splitCompound(index, query.unknown))
}

/** Finds up to three of the autopilot's config keys for an unknown word below `autopilot` or `config`, the best first. */
export function searchConfigKeys({configKeys}: HelpIndex, query: HelpQuery): KeyHelp[] {
  const {following = [], known, unknown} = query
  const isAboutSettings = known[0] === 'autopilot' || (known[0] === 'config' && !unknown.startsWith('-'))
  if (!isAboutSettings || isProperName(unknown)) return []

  // In `autopilot set retention`, the first word says nothing about the key.
  const words = [unknown, ...following]
  const [subject = unknown, ...others] = words.filter((word) => !SETTING_WORDS.has(word))
  return searchKeys(configKeys, {unknown: subject, context: [...known.slice(1), ...others]})
}

/** Splits a word such as `listsnapshot` or `ciuser` around the longest name that starts or ends it. */
function splitCompound({entries, stems}: HelpIndex, typed: string): string[] {
  const word = typed.toLowerCase().replaceAll(/[^a-z]/g, '')
  const positionsOf = (piece: string) => {
    const [term] = stemsOf(piece)
    return stems.find((item) => item[0] === term)?.[1] ?? []
  }

  // `latest` is a word of its own, and has nothing to do with `test`.
  if (positionsOf(word).length > 0) return []

  const isName = (piece: string) => {
    const [term = ''] = stemsOf(piece)
    return positionsOf(piece).some((position) => entries[position]?.inName.includes(term))
  }

  for (let length = word.length - 2; length >= 4; length--) {
    if (isName(word.slice(-length))) return stemsOf(`${word.slice(0, -length)} ${word.slice(-length)}`)
    if (isName(word.slice(0, length))) return stemsOf(`${word.slice(0, length)} ${word.slice(length)}`)
  }

  return []
}

function rank(index: HelpIndex, query: HelpQuery, terms: readonly string[]): HelpMatch[] {
  const weights = terms.map((term) => weightsOf(index, term))
  const matching = new Set(weights.flatMap((byPosition) => [...byPosition.keys()]))
  if (matching.size === 0) return []

  const lossTerms = terms.some((term) => QUALIFIERS.has(term)) ? [] : terms.filter((term) => ASKS_FOR_LOSS.has(term))

  const scored: Scored[] = []
  for (const command of index.commands) {
    const positions = command.entries.filter((position) => matching.has(position))
    const own = index.entries[command.entries[0] ?? 0]
    if (own === undefined || positions.length === 0) continue

    const isTyped = pathOf(command).join(' ') === query.known.join(' ')
    for (const position of positions) {
      const entry = index.entries[position]
      const found = weights.map((byPosition) => byPosition.get(position) ?? 0).filter((weight) => weight > 0)
      if (entry === undefined) continue

      const missing = terms.filter((_, term) => weights[term]?.has(position) === false)
      if (isTyped && entry.losesData && lossTerms.length === 0) continue
      if (!isTyped && ![own, entry].every((part) => isLossWanted(part, lossTerms, missing))) continue
      if (missing.length > found.length || missing.some((term) => QUALIFIERS.has(term))) continue

      // The help of `--wait` mentions `--no-wait`, but it is the opposite.
      const lacksQualifier = terms.some((term) => QUALIFIERS.has(term) && !entry.inName.includes(term))
      if (entry.part !== undefined && lacksQualifier) continue
      // `delnode` is not about showing a node.
      if (!isTyped && missing.some((term) => ASKS_FOR_LOSS.has(term))) continue

      const weight = found.reduce((sum, value) => sum + value) / found.length
      const candidate = {command, entry, isPartial: missing.length > 0, own, weight}
      const score = weight * (found.length / terms.length) ** 2 * relevance(candidate, query)
      if (score > 0) scored.push({...candidate, score})
    }
  }

  const hasGoodMatch = scored.some(({isPartial, weight}) => !isPartial && weight >= WEIGHT.partOfName)
  return best(hasGoodMatch ? scored.filter(({isPartial}) => !isPartial) : scored, query)
}

/**
 * False if a command or flag of another command loses data in a way that the typed word does not ask for.
 * @param missing the typed words that its help lacks: `reset-password` does not ask for `reset`
 */
function isLossWanted(entry: HelpEntry, lossTerms: readonly string[], missing: readonly string[]): boolean {
  if (!entry.losesData) return true
  if (missing.length > 0) return false

  return lossTerms.some((term) => {
    if (VAGUE_WORDS.has(term)) return entry.part === undefined && entry.inName.includes(term)
    return weightIn(entry, term, synonymsOf(term)) > 0
  })
}

/** Our own words for a word of other tools: `delete` and `remove` for `del`, and `disk` for `volume`. */
function synonymsOf(term: string): string[] {
  const isTerm = ([word]: readonly [string, unknown]) =>
    word[0] === term[0] && !word.includes(' ') && stemsOf(word).join(' ') === term
  const verbs = [...COMMAND_WORDS].find(isTerm)?.[1].filter((command) => !command.includes(' ')) ?? []
  const noun = [...TOPIC_WORDS].find(isTerm)?.[1].split(' ').at(-1) ?? ''
  return stemsOf([...verbs, noun].join(' '))
}

/** The weights of a term, by the positions of the entries that have it. */
function weightsOf({entries, stems}: HelpIndex, term: string): Map<number, number> {
  const synonyms = synonymsOf(term)
  const weights = new Map<number, number>()
  const similar = stems.filter((item) => item[0].includes(term) || synonyms.includes(item[0]))
  for (const [word, positions] of similar) {
    for (const position of positions) {
      const entry = entries[position]
      const weight = Math.max(entry ? weightIn(entry, term, synonyms) : 0, word === term ? WEIGHT.details : 0)
      if (weight > (weights.get(position) ?? 0)) weights.set(position, weight)
    }
  }

  return weights
}

interface Candidate extends HelpMatch {
  /** The entry of the command itself. */
  readonly own: HelpEntry
  /** The mean weight of the typed words that occur in the entry. */
  readonly weight: number
  /** True if only some of the typed words occur. */
  readonly isPartial: boolean
}

type Scored = Candidate & {readonly score: number}

/** A factor for the score, or 0 for an unrelated entry. The farther away a command is, the better it must match. */
function relevance(candidate: Candidate, query: HelpQuery): number {
  const {command, entry, isPartial, weight} = candidate
  const {following = [], known, unknown} = query
  const path = pathOf(command)
  const isFlag = unknown.startsWith('-')
  const isCommand = entry.part === undefined
  if (path.join(' ') === known.join(' ')) {
    return isCommand || (isPartial && weight < WEIGHT.partOfName) ? 0 : NEARNESS.sameCommand
  }

  if (query.isAnswered === true && path.at(-1) !== 'set') return 0
  // Arguments and generic flags such as `--parallel` say nothing about another command.
  if (!isCommand && (!entry.part.startsWith('--') || entry.inSummary.length === 0)) return 0

  // In the flags of other commands, `--disk` must not find `--disk-format`.
  const hasLongerName = entry.inName.length > stemsOf(unknown).length
  if (!isCommand && hasLongerName && (isFlag || weight === WEIGHT.name)) return 0

  // Someone who wants to list something is not looking for a command that changes it.
  const wantsToRead = isReadOnly(isFlag ? known.at(-1) : following[0]) && command.id !== 'doctor'
  if (wantsToRead && (!isReadOnly(path.at(-1)) || weight < WEIGHT.summary)) return 0

  const nearness = nearnessOf(candidate, known, isFlag)
  const isNear = nearness > NEARNESS.elsewhere
  if (weight < minimumWeight({isCommand, isNear, isPartial})) return 0

  const verbs = isFlag ? known.slice(-1) : following
  const sharesVerb = path.slice(1).some((word) => verbs.includes(word))
  // A setting is more often changed than given to a new guest.
  const verbFactor = sharesVerb ? 2 : 1 + Number(!isCommand && path.at(-1) === 'set') / 2
  return nearness * verbFactor * (isCommand && !isFlag ? 2 : 1)
}

function minimumWeight({isCommand, isNear, isPartial}: Record<'isCommand' | 'isNear' | 'isPartial', boolean>): number {
  if (isPartial) return isNear && isCommand ? WEIGHT.partOfName : Infinity
  if (isCommand) return WEIGHT.details
  return isNear ? WEIGHT.startOfSummary : WEIGHT.name
}

function nearnessOf({command, entry, own, weight}: Candidate, known: readonly string[], isFlag: boolean): number {
  const path = pathOf(command)
  const [noun] = known
  const topic = isFlag ? known.slice(0, -1) : known
  // `doctor` examines every topic, and only its description says what it finds.
  if (command.id === 'doctor' && entry === own) return NEARNESS.elsewhere
  if (isFlag && weight < WEIGHT.startOfSummary) return 0
  if (noun === path[0]) {
    return topic.every((word, index) => path[index] === word) ? NEARNESS.sameTopic : NEARNESS.sameNoun
  }

  if (noun === 'guest' && isGuest(path[0])) return NEARNESS.sameNoun
  if (path[0] === 'simulator' || (isGuest(noun) && isGuest(path[0]))) return 0
  if (noun === undefined) return NEARNESS.elsewhere
  if (weight < WEIGHT.summary || noun === 'autopilot' || (isFlag && path[0] === 'autopilot')) return 0

  // A flag of another topic must belong to the same kind of command: `cluster resources --ips` finds `vm list --ips`.
  if (isFlag && entry !== own) {
    const listsGuests = noun === 'cluster' && isGuest(path[0]) && isReadOnly(path.at(-1))
    return listsGuests ? NEARNESS.elsewhere : 0
  }

  const nouns = isGuest(noun) ? ['guest', noun === 'vm' ? 'vm' : 'container'] : stemsOf(noun)
  const mentionsNoun = [...own.inName, ...own.inSummary].some((word) => nouns.includes(word))
  return mentionsNoun ? NEARNESS.elsewhere : 0
}

/** Picks the highest scores. Twins such as `vm set --cores` and `lxc set --cores` count once. */
function best(scored: readonly Scored[], {known}: HelpQuery): HelpMatch[] {
  const isContainer = ({command}: HelpMatch) => Number(pathOf(command)[0] === 'lxc')
  const depth = ({command}: HelpMatch) => pathOf(command).length
  // A word says more about a short text than about a long one.
  const wordCount = ({entry}: HelpMatch) => entry.inSummary.length
  const sorted = scored.toSorted(
    (a, b) =>
      b.score - a.score || depth(a) - depth(b) || isContainer(a) - isContainer(b) || wordCount(a) - wordCount(b),
  )
  const matches = new Map<string, HelpMatch>()
  for (const {command, entry, score} of sorted) {
    if (matches.size === MAX_MATCHES || score * MAX_SCORE_RATIO < (sorted[0]?.score ?? 0)) break

    const name = pathOf(command).join(' ')
    const key = name === known.join(' ') ? `${name} ${entry.part}` : name.replace(/^(guest|lxc) /, 'vm ')
    if (!matches.has(key)) matches.set(key, {command, entry})
  }

  return [...matches.values()]
}
