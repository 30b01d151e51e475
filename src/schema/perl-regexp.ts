import {dictionary} from '../domain/dictionary.js'

/** The equivalent of Perl's `$` without modifiers: the end of the text, or just before a final newline. */
const END = String.raw`(?=\n?(?![\s\S]))`
const ABSOLUTE_END = String.raw`(?![\s\S])`
/** The equivalents of Perl's `\A`, `\Z` and `\z`. */
const ANCHORS = dictionary<string>({A: '^', Z: END, z: ABSOLUTE_END})

function otherCase(char: string): string {
  return char === char.toLowerCase() ? char.toUpperCase() : char.toLowerCase()
}

/** Returns the opposite-case range for the ASCII letters in a range of a character class. */
function foldedRange(from: string, to: string): string {
  let folded = ''
  for (const [first, last] of ['az', 'AZ']) {
    const low = Math.max(from.charCodeAt(0), first!.charCodeAt(0))
    const high = Math.min(to.charCodeAt(0), last!.charCodeAt(0))
    if (low <= high) folded += `${otherCase(String.fromCharCode(low))}-${otherCase(String.fromCharCode(high))}`
  }

  return folded
}

/** Copies a character class that starts at `start`; returns it and the index after it. */
function copyClass(pattern: string, start: number, ignoreCase: boolean): [text: string, next: number] {
  let text = '['
  let folded = ''
  let index = start + 1
  if (pattern[index] === '^') {
    text += '^'
    index++
  }

  for (let first = true; index < pattern.length && (first || pattern[index] !== ']'); first = false) {
    const escaped = pattern[index] === '\\'
    const item = escaped ? pattern.slice(index, index + 2) : pattern[index]!
    index += item.length
    // Inside a class JavaScript needs no escape before `[`, and a leading `]` must be escaped.
    text += item === ']' ? String.raw`\]` : item
    if (!ignoreCase || escaped || !/[ -~]/.test(item)) continue

    const last = pattern[index + 1]
    if (pattern[index] === '-' && last !== undefined && last !== ']' && last !== '\\') {
      text += `-${last}`
      folded += foldedRange(item, last)
      index += 2
    } else if (/[a-z]/i.test(item)) {
      folded += otherCase(item)
    }
  }

  return [`${text}${folded}]`, index + 1]
}

/**
 * Translates a Perl regular expression from Proxmox's schema (`(?^:...)`, `(?^i:...)`, `\z`) into JavaScript source.
 * Covers only the constructs that occur in the schema.
 */
function translatePerlRegExp(pattern: string): string {
  const flags: boolean[] = []
  let ignoreCase = false
  let source = ''
  for (let index = 0; index < pattern.length;) {
    const char = pattern[index]!
    if (char === '\\') {
      const escape = pattern[index + 1] ?? ''
      source += ANCHORS[escape] ?? char + escape
      index += 2
    } else if (pattern.startsWith('{,', index)) {
      source += '{0,'
      index += 2
    } else if (char === '[') {
      const [text, next] = copyClass(pattern, index, ignoreCase)
      source += text
      index = next
    } else if (char === '(') {
      flags.push(ignoreCase)
      const group = /^\(\?(\^?)([a-z]*):/.exec(pattern.slice(index))
      if (group === null) {
        source += char
        index++
      } else {
        ignoreCase = group[2]!.includes('i') || (group[1] === '' && ignoreCase)
        source += '(?:'
        index += group[0].length
      }
    } else {
      if (char === ')') ignoreCase = flags.pop() ?? false

      source += translateCharacter(char, ignoreCase)
      index++
    }
  }

  return source
}

function translateCharacter(char: string, ignoreCase: boolean): string {
  if (char === '$') return END
  if (char === '.') return String.raw`[^\n]`
  return ignoreCase && /[a-z]/i.test(char) ? `[${char}${otherCase(char)}]` : char
}

/**
 * Compiles a schema `pattern` as Proxmox applies it: with `^` and `$` added around the text, without grouping its
 * top-level alternatives.
 */
export function schemaPattern(pattern: string): RegExp {
  return new RegExp(translatePerlRegExp(`^${pattern}$`))
}
