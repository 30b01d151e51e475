import {shellWord} from './shell-words.js'

/** Where a suggested command runs. `host` is another machine that is neither a node nor a guest, or may be either. */
export interface Place {
  readonly kind: 'guest' | 'host' | 'node' | 'this-computer'
  readonly name?: string
}

/** Shell syntax from our own source, such as `|` or `~/.ssh`. It is printed without quotes. */
interface Syntax {
  readonly syntax: string
}

export type Token = Syntax | string

/** One or more commands, each of which runs only if the one before it has succeeded. */
export interface CommandLine {
  readonly commands: readonly (readonly Token[])[]
  readonly place: Place
  /** The shell to quote for. Default: a POSIX shell or zsh. */
  readonly shell?: 'powershell'
}

/** A value in a command: one word, or a list of words. */
export type Words = number | string | readonly (number | string)[]

const SHELL_SYNTAX = /[|&;<>$~*'"`(){}\\]/

/**
 * Splits a template into commands and their words. Only its literal text can separate words or be shell syntax, so a
 * hostile value stays one word.
 */
export function commandsOf(literals: readonly string[], values: readonly Words[]): Token[][] {
  const commands: Token[][] = [[]]
  let word: {text: string; hasValue: boolean} | undefined
  const append = (text: string, isValue: boolean): void => {
    word = {text: (word?.text ?? '') + text, hasValue: isValue || word?.hasValue === true}
  }

  const endWord = (): void => {
    if (word === undefined) return

    const {hasValue, text} = word
    word = undefined
    if (!hasValue && text === '&&') commands.push([])
    else commands.at(-1)!.push(!hasValue && SHELL_SYNTAX.test(text) ? {syntax: text} : text)
  }

  for (const [index, literal] of literals.entries()) {
    for (const [piece] of literal.matchAll(/\s+|\S+/g)) {
      if (piece.trim() === '') endWord()
      else append(piece, false)
    }

    const value = values[index] ?? []
    if (typeof value === 'object') {
      endWord()
      commands.at(-1)!.push(...value.map(String))
    } else {
      append(String(value), true)
    }
  }

  endWord()
  return commands
}

/** Quotes a command line for its shell. */
export function commandText({commands, shell}: CommandLine): string {
  const quote = shell === 'powershell' ? powerShellWord : shellWord
  const texts = commands.map((tokens) =>
    tokens.map((token) => (typeof token === 'string' ? quote(token) : token.syntax)).join(' '),
  )
  if (shell === undefined) return texts.join(' && ')
  // PowerShell 5.1 has no `&&`, and a plain `;` would run the next command after a failure too.
  return texts.reduceRight((rest, command) => `${command}; if ($?) { ${rest} }`)
}

/** The arguments that run a command. One with shell syntax, such as a pipe, is passed to its shell. */
export function argvOf(line: CommandLine, tokens: readonly Token[]): string[] {
  if (tokens.every((token) => typeof token === 'string')) return [...tokens]

  const script = commandText({...line, commands: [tokens]})
  return line.shell === 'powershell' ? ['powershell', '-Command', script] : ['sh', '-c', script]
}

function powerShellWord(word: string): string {
  // Without quotes, `--` is removed, `--%` ends the parsing, `a,b` is an array and `@a` is a variable.
  if (/^[\w%+=:./-][\w@%+=:./-]*$/.test(word) && !/^--%?$/.test(word)) return word
  // PowerShell also ends a string at a typographic quote.
  return `'${word.replaceAll(/['\u2018-\u201B]/g, '$&$&')}'`
}
