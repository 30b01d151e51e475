import {mapText, proseParts, type Prose} from '../../domain/text/advice.js'
import {commandText} from '../../domain/text/command-line.js'
import {oneLine} from '../../domain/text/lines.js'
import {printable, printableLines, textWidth} from './text-width.js'

/** Lines whose layout has a meaning: shell lines, comments, diffs, YAML mappings, public keys and table rows. */
const PREFORMATTED = /^ *(?:[$#+~]|- \{|ssh-ed25519 )|\S {2}/
/** A word, including spaces in quotes and timestamps. An apostrophe after a letter does not open a quote. */
const WORD = /(?:-\d\d \d\d:|(?<![\w\\])'[^']*'|"[^"]*"|`[^`]*`|[^ ])+/g
/** Added to continuation lines, so that text from a server cannot pose as a message of its own. */
const HANGING_INDENT = '  '

/** One line of prose. Each command follows the text with the same index, and one more text ends the line. */
interface Line {
  readonly texts: string[]
  readonly commands: string[]
}

/**
 * Makes prose safe to print, and wraps it between words. Each suggested command gets a line of its own, and is never
 * wrapped, because an inserted line break would be copied with it.
 * @param text without colours
 * @param width in terminal cells; undefined adds no line breaks
 */
export function wrapProse(text: Prose, width: number | undefined): string {
  if (width === undefined) {
    const parts = proseParts(text)
    return parts
      .map((part) => (typeof part === 'string' ? printableLines(part) : printable(commandText(part))))
      .join('')
  }

  return splitIntoLines(text)
    .flatMap((line) => layOut(line, width))
    .join('\n')
}

/** Wraps a help text, which may have colours, without a hanging indent. */
export function wrapHelp(text: string, width: number): string {
  return text
    .split('\n')
    .flatMap((line) => wrapLine(line, width, ''))
    .join('\n')
}

/** Like `oneLine`, but keeps the commands and the spaces next to them. */
export function singleLine(text: Prose): Prose {
  if (typeof text === 'string') return oneLine(text)
  return mapText(text, (part) => part.replaceAll(/\s+/g, (space) => (space.includes('\n') ? ' ' : space)))
}

/** Returns the width of a stream in cells, or undefined for pipes, files and terminals without a size. */
export function terminalWidth(stream: {
  readonly isTTY: boolean
  readonly columns?: number | undefined
}): number | undefined {
  return stream.isTTY && stream.columns ? stream.columns : undefined
}

function splitIntoLines(text: Prose): Line[] {
  const lines: Line[] = [{texts: [''], commands: []}]
  for (const part of proseParts(text)) {
    const {commands, texts} = lines.at(-1)!
    if (typeof part === 'string') {
      const [first = '', ...others] = printableLines(part).split('\n')
      texts[texts.length - 1] += first
      for (const other of others) lines.push({texts: [other], commands: []})
    } else {
      commands.push(printable(commandText(part)))
      texts.push('')
    }
  }

  return lines
}

function layOut({commands, texts}: Line, width: number): string[] {
  if (commands.length === 0) return wrapLine(texts[0]!, width, HANGING_INDENT)

  const indent = lineIndent(texts[0]!)
  const [lead = '', ...following] = withoutPunctuation(texts)
  const lines = lead === '' ? [] : wrapLine(indent + lead, width, HANGING_INDENT)
  // Below a sentence, a command is indented more than the sentence's own continuation lines.
  const commandIndent = lead === '' ? indent || HANGING_INDENT : indent + HANGING_INDENT.repeat(2)
  for (const [index, text] of following.entries()) {
    lines.push(commandIndent + commands[index]!)
    if (text !== '') lines.push(...wrapLine(indent + HANGING_INDENT + text, width, ''))
  }

  return lines
}

/** Removes the quotes, parentheses and punctuation that set off commands within a line, because line breaks replace them. */
function withoutPunctuation([first = '', ...following]: readonly string[]): string[] {
  const texts = [first]
  for (const text of following) {
    const closing = /^["'`).,;:?]*/.exec(text)![0]
    if (/^["'`]/.test(closing)) texts.push(texts.pop()!.replace(/["'`]$/, ''))

    const opening = closing.includes(')') ? texts.findLastIndex((earlier) => /\([^()]*$/.test(earlier)) : -1
    if (opening !== -1) texts[opening] = withoutOpenParenthesis(texts[opening]!)

    texts.push(text.slice(closing.length))
  }

  return texts.map((text) => text.trim())
}

/** `stop it (` becomes `stop it:`, and `stopped (to start it:` becomes `stopped; to start it:`. */
function withoutOpenParenthesis(text: string): string {
  const at = text.lastIndexOf('(')
  const before = text.slice(0, at).trimEnd()
  const inside = text.slice(at + 1)
  if (before === '') return inside
  return inside === '' ? `${before}:` : `${before}; ${inside}`
}

/** Quotations, links and paths stay on one line even if they are too long. */
function wrapLine(line: string, width: number, hangingIndent: string): string[] {
  if (textWidth(line) <= width || PREFORMATTED.test(line)) return [line]

  const indent = lineIndent(line)
  const [first = '', ...rest] = line.match(WORD) ?? []
  const lines = [indent + first]
  for (const word of rest) {
    if (textWidth(`${lines.at(-1)} ${word}`) > width) lines.push(indent + hangingIndent + word)
    else lines[lines.length - 1] += ` ${word}`
  }

  return lines
}

function lineIndent(line: string): string {
  return ' '.repeat(line.search(/[^ ]|$/))
}
