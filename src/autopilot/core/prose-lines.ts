import {Advice, joinProse, proseParts, type Prose} from '../../domain/text/advice.js'

/** Like `String.split`, but keeps the commands, and never splits one. */
export function splitProse(text: Prose, separator: RegExp | string): Prose[] {
  const pieces: Prose[][] = [[]]
  for (const part of proseParts(text)) {
    const [first = '', ...others] = typeof part === 'string' ? part.split(separator) : [new Advice([part])]
    pieces.at(-1)!.push(first)
    pieces.push(...others.map((other) => [other]))
  }

  return pieces.map((piece) => joinProse(piece, ''))
}

/** Lays out a text with one sentence on each line. A boundary that is missed only makes a line longer. */
export function sentenceLines(text: Prose): Prose[] {
  return splitProse(text, /\n|(?<=\.) (?=[A-Z])/)
}
