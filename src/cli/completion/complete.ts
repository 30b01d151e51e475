/**
 * Shell completion. It starts without oclif, and reads names from a cache that is renewed in the background, so it only takes as
 * long as starting Node.
 */

import fs from 'node:fs'
import path from 'node:path'
import {replaceFile} from '../../config/replace-file.js'
import {withLxcTopic} from '../../domain/text/topic-alias.js'
import {splitLeadingContexts} from '../leading-context.js'
import {completionValues, type Answer, type CompletionCandidate, type Names} from './values.js'

/** A command in the file that the build creates. `name?` is the kind of value that an argument or flag takes. */
interface CommandWords {
  readonly summary: string
  readonly args: readonly string[]
  /** True if the last argument can be repeated. */
  readonly many: boolean
  /** Indexes of the command's flags in `flags`. */
  readonly flags: readonly number[]
}

interface FlagWords {
  readonly names: readonly string[]
  readonly description: string
  /** For flags with a value: the choices, or the name of the value in the help text. */
  readonly value?: string | readonly string[]
}

export interface Vocabulary {
  readonly commands: Readonly<Record<string, CommandWords>>
  readonly flags: readonly FlagWords[]
  /** Descriptions of the topics. */
  readonly topics: Readonly<Record<string, string>>
}

/**
 * Completes a command line.
 * @param words the words up to the cursor, without the name of the program; the last one is completed
 */
export function answer(words: readonly string[], vocabulary: Vocabulary, names: Names): Answer {
  const {commands, flags} = vocabulary
  const current = words.at(-1) ?? ''
  const typed = withLxcTopic(splitLeadingContexts(words.slice(0, -1)).rest)
  const ids = Object.keys(commands)
  const [first = ''] = typed
  if (typed.length === 1 && (first === '-c' || first === '--context')) {
    return choose(current, completionValues('--context', 'NAME', {command: '', current, given: [], names}))
  }

  const stands = (start: string) => ids.some((id) => `${id} `.startsWith(`${start} `))
  // `proxmox` can be omitted.
  if (!stands(first) && stands(`proxmox ${first}`)) return answer(['proxmox', ...typed, current], vocabulary, names)
  // The arguments of `help` are commands.
  if (first === 'help' && typed.length > 1) return answer([...typed.slice(1), current], vocabulary, names)

  let length = 0
  while (length < typed.length && stands(typed.slice(0, length + 1).join(' '))) length += 1
  const id = typed.slice(0, length).join(' ')
  const command = commands[id]
  const below = length === typed.length ? wordsBelow(id, vocabulary) : []
  if (typed.length === 0) below.push(...wordsBelow('proxmox', vocabulary))
  if (command === undefined) return startingWith(current, below)

  const known = command.flags.map((index) => flags[index] as FlagWords)
  const flagOf = (word: string): FlagWords | undefined => known.find((flag) => flag.names.includes(word))
  const given: string[] = []
  for (let at = length; at < typed.length; at += 1) {
    const word = typed[at] ?? ''
    if (!word.startsWith('-') || word === '-') given.push(word)
    else if (flagOf(word)?.value !== undefined) at += 1
  }

  const open = flagOf(typed.at(-1) ?? '')
  const ask = {command: id, current, given, names}
  if (typed.length > length && open?.value !== undefined) {
    return choose(current, completionValues(open.names[0] ?? '', open.value, ask))
  }

  const [, flag, value] = /^(--[\w-]+)=(.*)$/.exec(current) ?? []
  if (flag !== undefined && value !== undefined) {
    const values = choose(value, completionValues(flag, flagOf(flag)?.value, ask))
    return values === 'files' ? values : values.map(([word, meaning = '']) => [`${flag}=${word}`, meaning])
  }

  if (current.startsWith('-')) {
    const unused = known.filter((option) => !option.names.some((name) => typed.includes(name)))
    return startingWith(
      current,
      unused.flatMap((option) => option.names.map((name): CompletionCandidate => [name, option.description])),
    )
  }

  const arg = command.args[given.length] ?? (command.many ? command.args.at(-1) : undefined)
  const values = arg === undefined ? [] : choose(current, completionValues(arg, undefined, ask))
  return values === 'files' ? values : [...startingWith(current, below), ...values]
}

/** The next words of all commands that start with these. */
function wordsBelow(id: string, {commands, topics}: Vocabulary): CompletionCandidate[] {
  const start = id === '' ? '' : `${id} `
  const next = Object.keys(commands)
    .filter((other) => other.startsWith(start) && other !== id)
    .map((other) => other.slice(start.length).split(' ')[0] ?? '')
  return [...new Set(next)].map((word) => [word, commands[start + word]?.summary ?? topics[start + word] ?? ''])
}

/**
 * Matches names that are safe to insert into a command line. Names come from servers, so they must have no special
 * meaning in a shell once `!` is quoted.
 */
const HARMLESS = /^[\w%+,./:@=][\w%+,./:@=!-]*$/

function choose(current: string, values: Answer): Answer {
  return values === 'files'
    ? values
    : startingWith(
        current,
        values.filter(([word]) => HARMLESS.test(word)),
      )
}

/** Candidates that start with the current word, without duplicates. */
function startingWith(current: string, candidates: readonly CompletionCandidate[]): CompletionCandidate[] {
  const fitting = candidates.filter(([word]) => word.startsWith(current))
  return fitting.filter(([word], at) => fitting.findIndex((other) => other[0] === word) === at)
}

/** Bash splits words at `:`, `=` and `@`, and replaces only the part after them. */
function forBash(words: readonly string[], candidates: readonly CompletionCandidate[]): string[] {
  const replaced = /^.*[:=@]/.exec(words.at(-1) ?? '')?.[0].length ?? 0
  return candidates.map(([word]) => word.slice(replaced).replaceAll('!', '\\!'))
}

function lineOf([word, meaning = '']: CompletionCandidate): string {
  return `${word}\t${meaning.replaceAll(/[\p{Cc}\p{Cf}]/gu, ' ')}`
}

/** The words after the program. PowerShell drops empty arguments, so its script adds a `=` before the last one. */
function wordsFrom(shell: string, words: readonly string[]): readonly string[] {
  if (shell === 'bash') return (words[0] ?? '').trimStart().split(/\s+/).slice(1)
  return shell === 'powershell' ? [...words.slice(0, -1), (words.at(-1) ?? '').slice(1)] : words
}

/**
 * Prints the candidates for the shell.
 * @param argv the shell, and the words up to the cursor; bash sends the whole line as one word
 * @param root folder of the package
 * @param folder folder where names are cached
 * @param patienceMs how long to wait for names
 */
export function complete(
  [shell = '', ...rest]: readonly string[],
  root: string,
  folder: string,
  patienceMs = WAIT_TIMEOUT_MS,
): void {
  try {
    if (shell === RENEW) return renew(rest[0] ?? '', rest.slice(1), patienceMs)

    const words = wordsFrom(shell, rest)
    const vocabulary = JSON.parse(fs.readFileSync(path.join(root, 'dist/completion.json'), 'utf8')) as Vocabulary
    const typed = words.slice(0, -1)
    const [context] = typed.flatMap((_, index) => splitLeadingContexts(typed.slice(index)).contexts)
    const found = answer(words, vocabulary, new CachedNames(root, folder, context, patienceMs))
    const lines = answerLines(shell, words, found)
    process.stdout.write(lines.map((line) => `${line}\n`).join(''))
  } catch {
    // Error messages would disturb the command line.
  }
}

function answerLines(shell: string, words: readonly string[], found: Answer): string[] {
  if (found === 'files') return [':files']
  return shell === 'bash' ? forBash(words, found) : found.map(lineOf)
}

const FRESH_MS = 5000
const OLD_MS = 10 * 60_000
const WAIT_TIMEOUT_MS = 2000
const RENEW = 'renew'

/** Cached output of this program's list commands, one file for each. */
export class CachedNames implements Names {
  constructor(
    private readonly root: string,
    private readonly folder: string,
    private readonly context: string | undefined,
    private readonly patienceMs = WAIT_TIMEOUT_MS,
  ) {}

  rows(argv: readonly string[]): readonly Record<string, unknown>[] {
    const run = path.join(this.root, 'bin/run.js')
    const words = [run, ...argv, '--json', '--no-input', '--quiet']
    if (this.context !== undefined) words.push('--context', this.context)

    const file = path.join(this.folder, `${keyOf(words)}.json`)
    const age = Date.now() - (fs.statSync(file, {throwIfNoEntry: false})?.mtimeMs ?? 0)
    if (age > OLD_MS) {
      renew(file, words, this.patienceMs)
    } else if (age > FRESH_MS) {
      // Keeps other processes from renewing the file at the same time.
      fs.utimesSync(file, new Date(), new Date())
      const {spawn} = process.getBuiltinModule('node:child_process')
      spawn(process.execPath, [run, '__complete', RENEW, file, ...words], {
        detached: true,
        stdio: 'ignore',
        windowsHide: true,
      }).unref()
    }

    // After a failed command, there is no file.
    const rows: unknown = fs.existsSync(file) ? JSON.parse(fs.readFileSync(file, 'utf8')) : []
    return Array.isArray(rows) ? (rows as Record<string, unknown>[]) : []
  }
}

/** Runs a command, and stores its output if it succeeds. */
function renew(file: string, words: readonly string[], timeout: number): void {
  const {spawnSync} = process.getBuiltinModule('node:child_process')
  const {status, stdout} = spawnSync(process.execPath, words, {
    env: {...process.env, HOMELAB_OUTPUT: ''},
    stdio: ['ignore', 'pipe', 'ignore'],
    timeout,
  })
  if (status !== 0) return

  fs.mkdirSync(path.dirname(file), {mode: 0o700, recursive: true})
  replaceFile(file, stdout, String(process.pid))
}

/** Identifies a command together with the settings that influence its output. */
function keyOf(words: readonly string[]): string {
  const settings = Object.entries(process.env).filter(([name]) => name.startsWith('HOMELAB_'))
  const {createHash} = process.getBuiltinModule('node:crypto')
  return createHash('sha256')
    .update(JSON.stringify([process.cwd(), settings.sort(), words]))
    .digest('hex')
}
