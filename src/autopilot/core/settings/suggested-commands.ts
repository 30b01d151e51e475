import {mapCommands, type Prose} from '../../../domain/text/advice.js'
import type {Token} from '../../../domain/text/command-line.js'

const NEEDS_NO_FILE = new Set<Token>(['recover', 'schema'])
const NEVER_LOCAL = new Set<Token>(['deploy', 'init', 'install', 'serve'])

/**
 * Adds `--local` to a suggested command, so that it is not forwarded to the deployed autopilot. A command that starts a
 * daemon never gets it, or the user could end up with two daemons.
 */
export function withLocalFlag(words: readonly Token[]): readonly Token[] {
  return NEVER_LOCAL.has(words[2] ?? '') ? words : withFlag(words, '--local')
}

/** Adds `--file` to a suggested command, so that it uses the same config file when it is pasted. */
export function withConfigFile(words: readonly Token[], file: string | undefined): readonly Token[] {
  return file === undefined ? words : withFlag(words, '--file', file)
}

/** Applies `withConfigFile` to each command of a text. */
export function forConfigFile(text: Prose, file: string | undefined): Prose {
  if (typeof text === 'string') return text
  return mapCommands(text, (line) => ({...line, commands: line.commands.map((words) => withConfigFile(words, file))}))
}

function withFlag(words: readonly Token[], flag: string, ...values: readonly string[]): readonly Token[] {
  const [program, topic, command = ''] = words
  if (program !== 'homelab' || topic !== 'autopilot' || NEEDS_NO_FILE.has(command)) return words
  if (words.some((word) => typeof word === 'string' && word.split('=')[0] === flag)) return words

  // What follows a pipe or a redirection is not ours.
  const end = words.findIndex((word) => typeof word !== 'string' && /^[|>]/.test(word.syntax))
  return words.toSpliced(end === -1 ? words.length : end, 0, flag, ...values)
}
