import {Errors, type Command, type Hook, type Interfaces} from '@oclif/core'
import {compact} from '../../domain/compact.js'
import {failureExitCode, failure, type Failure} from '../../domain/failure.js'
import {homelab, joinProse, prose, type Prose} from '../../domain/text/advice.js'
import {closest} from '../../domain/text/suggest.js'
import type {HelpQuery} from '../help-search.js'
import {splitLeadingContexts, typedContext} from '../leading-context.js'
import {wantsErrorDocument} from '../output/format.js'
import {Hints} from '../output/hints.js'
import {reportFailure} from '../output/report.js'
import {resolveRuntime} from '../process/runtime.js'
import {unexpectedArguments} from '../usage-errors.js'
import {COMMAND_WORDS, READ_ONLY_COMMANDS, TOPIC_COMMANDS, TOPIC_WORDS} from './other-words.js'

/** Reports an unknown command as a usage error, with a suggestion. It never runs a command, because a leading -c is gone. */
const hook: Hook.CommandNotFound = async function ({argv = [], config, id}) {
  const runtime = resolveRuntime(config)
  const line = splitLeadingContexts(runtime.argv).rest
  // oclif splits a UPID at its colons, and drops the same number of following words.
  const end = line.findIndex((word) => word.startsWith('-'))
  const typed = line.slice(0, end === -1 ? undefined : end)
  const isTyped = typed.length > 0 && withoutProxmox(typed.join(':')) === withoutProxmox(id)
  const words = isTyped ? typed.slice(typed[0] === 'proxmox' ? 1 : 0) : withoutProxmox(id).split(':')
  const rest = isTyped ? line.slice(typed.length) : argv
  const commands = config.commands.filter((command) => !command.hidden)
  const tree = new CommandTree(commands)
  const failed = (await tree.surplusWords(words)) ?? (await unknownCommand(words, tree, config, line[0] === 'proxmox'))
  await reportFailure(
    new Hints(runtime.platform, typedContext(runtime.argv)).inFields(failed),
    runtime,
    wantsErrorDocument(rest, runtime.env),
  )
  throw new Errors.ExitError(failureExitCode(failed))
}

/** Removes `proxmox`. No other top-level word has the name of a topic below it, so one tree is enough for all commands. */
const withoutProxmox = (id: string): string => id.replace(/^proxmox:/, '')

async function unknownCommand(
  words: Path,
  tree: CommandTree,
  config: Interfaces.Config,
  meansProxmox: boolean,
): Promise<Failure> {
  if (/^(-c|--context)=?$/.test(words[0] ?? '')) {
    return failure('usage', '--context needs the name of a context', {
      hint: prose`To list them: ${homelab`context list`}`,
    })
  }

  if (words[0]?.startsWith('-') === true) {
    // The value of a flag may be a password.
    const flag = words[0].replace(/=.*/s, '')
    return failure('usage', `flag ${flag} before the command`, {
      hint: /^-v$/i.test(flag)
        ? prose`did you mean: ${homelab`--version`}`
        : prose`flags come after the command: ${homelab`proxmox vm list ${flag} ...`}`,
    })
  }

  const known = tree.known(words)
  const guess = tree.meant(words)
  // The word `proxmox` may be left out, so people also leave out `autopilot`.
  const namesake = known.length === 0 && !meansProxmox ? tree.ofAutopilot(words) : undefined
  const commands = new Map(compact([namesake, ...guess.commands]).map((command) => [command.join(' '), command]))
  const meant = [...commands.values()].map((command) => homelab`${command}`)
  const list = prose`To list the commands: ${homelab`${known.length === 0 ? [] : tree.inFull(known)} --help`}`
  const byRule = meant.length === 0 ? list : prose`did you mean: ${joinProse(meant, ', or: ')}`
  return failure('usage', `unknown command "${words.slice(0, known.length + 1).join(' ')}"`, {
    hint: (namesake === undefined ? await searchHint(config, guess, list) : undefined) ?? byRule,
  })
}

/** The help's matches for a word that no rule knows; undefined if there are none. */
async function searchHint(config: Interfaces.Config, {unsure}: Guess, list: Prose): Promise<Prose | undefined> {
  if (unsure === undefined) return undefined

  const {helpMatchesHint} = await import('../help-matches.js')
  const matches = helpMatchesHint(config, unsure.query)
  if (matches === undefined) return undefined

  const last = unsure.ifName === undefined ? list : prose`If you typed a name: ${homelab`${unsure.ifName}`}`
  return prose`${matches}\n${last}`
}

type Path = readonly string[]

interface Guess {
  readonly commands: readonly Path[]
  /** Set if no rule knows a word. `ifName` is the command that is meant if the word is a name. */
  readonly unsure?: {readonly query: HelpQuery; readonly ifName: Path | undefined}
}

/** Finds the commands that a wrong command line may have meant. */
class CommandTree {
  readonly #commands: ReadonlyMap<string, Command.Loadable>

  constructor(commands: readonly Command.Loadable[]) {
    this.#commands = new Map(commands.map((command) => [withoutProxmox(command.id).replaceAll(':', ' '), command]))
  }

  isCommand(path: Path): boolean {
    return this.#commands.has(path.join(' ')) || path[0] === '--version'
  }

  /** The failure for words after a command without arguments. oclif takes them for a part of the command's name. */
  async surplusWords(words: Path): Promise<Failure | undefined> {
    const known = this.known(words)
    const argv = words.slice(known.length)
    const command = this.#commands.get(known.join(' '))
    if (command === undefined || argv.length === 0) return undefined
    if (command.strict === false || Object.keys(command.args).length > 0) return undefined

    // The manifest leaves out the flags.
    const {baseFlags, flags} = await command.load()
    const names = Object.keys({...baseFlags, ...flags})
    return unexpectedArguments(argv, {command: this.inFull(known), flags: names, args: [], argv})
  }

  /** The existing words at the start of the command line. */
  known(words: Path): Path {
    const end = words.findIndex((_, index) => !this.#exists(words.slice(0, index + 1)))
    return end === -1 ? words : words.slice(0, end)
  }

  inFull(path: Path): Path {
    const [id = ''] = [...this.#commands].find(([id]) => `${id} `.startsWith(`${path.join(' ')} `)) ?? []
    return [...(this.#commands.get(id)?.id.startsWith('proxmox:') === true ? ['proxmox'] : []), ...path]
  }

  /** The autopilot's command that is named like the first word, unless the words are only swapped, as in `start vm`. */
  ofAutopilot([word = '', ...rest]: Path): Path | undefined {
    const isSwapped = this.isCommand([rest[0] ?? '', word])
    return this.isCommand(['autopilot', word]) && !isSwapped ? this.#line(`autopilot ${word}`, rest) : undefined
  }

  /** Suggested commands with placeholders. The typed arguments are only included for commands that change nothing. */
  meant(words: Path): Guess {
    let topic: Path = []
    let noun = ''
    const given: string[] = []
    for (const [index, word] of words.entries()) {
      const next = words[index + 1] ?? ''
      const rest = words.slice(index + 1)
      const below = given.length === 0 ? this.#topic(topic, word) : undefined
      if (below !== undefined) {
        topic = below
        noun = word
        continue
      }

      // The name precedes the verb, as in `vm db start`. This order makes no sense for `list` and `create`.
      if (
        given.length > 0 &&
        !this.isCommand([...topic, word]) &&
        !(topic.length === 0 && this.isCommand(['vm', word]) && !/^(create|list)$/.test(word))
      ) {
        return this.#withoutVerb(topic, noun, [...given, ...words.slice(index)])
      }

      const commands = this.#commandsFor(topic, word, next)
      // The words are in another order, as in `create vm web` or `vm add disk web`.
      const inner = commands.length > 0 || COMMAND_WORDS.has(word) ? this.#topic(topic, next) : undefined
      if (inner !== undefined && (topic.length === 0 || inner.length > topic.length)) {
        // In `get snapshots db`, the name belongs to a guest and not to a snapshot.
        const verb = word === 'get' && /^(backup|snapshot)s$/.test(next) ? 'list' : word
        const swapped = this.meant([...topic, next, verb, ...rest.slice(1)])
        // In `vm cp file web:/tmp`, the next word is only an argument.
        if (swapped.commands.length > 0 || commands.length === 0) return swapped
      }

      // Otherwise, assume a typo.
      const [found = ''] = commands
      if (this.#isTopic(found.split(' '))) {
        topic = found.split(' ')
        noun = word
        continue
      }

      if (commands.length > 0) return {commands: commands.map((command) => this.#line(command, [...given, ...rest]))}

      given.push(word)
    }

    return this.#withoutVerb(topic, noun, given)
  }

  /** Suggests commands for a topic without a verb: `nodes`, `vm backups db`, `snapshot db`. */
  #withoutVerb(topic: Path, noun: string, given: readonly string[]): Guess {
    const command = [...topic, this.#defaultVerb(topic, noun, given) ?? ''].join(' ')
    const exists = topic.length > 0 && this.#commands.has(command)
    const commands = exists ? [this.#line(command, given)] : []
    const [unknown, ...following] = given
    if (unknown === undefined) return {commands}

    const ifName = exists ? this.#line(command, []) : undefined
    return {commands, unsure: {query: {known: topic, unknown, following}, ifName}}
  }

  #defaultVerb(topic: Path, noun: string, given: readonly string[]): string | undefined {
    const isSingular = noun === topic.at(-1)
    if (!isSingular || given.length === 0) return 'list'
    if (this.#isVerb(given[0])) return undefined

    // Every command below `vm config` or `vm nic` starts with a guest, so a single word is most likely its name.
    const namesGuest = guestTopic(topic).startsWith('vm ') && given.length === 1
    const readOnly = ['show', 'list'].find((verb) => namesGuest && this.isCommand([...topic, verb]))
    return TOPIC_COMMANDS.get(noun) ?? readOnly
  }

  /** True for a command of another topic, e.g. `download`. */
  #isVerb(word = ''): boolean {
    const ids = [...this.#commands.keys()].filter((id) => !id.startsWith('help '))
    return COMMAND_WORDS.has(word) || ids.some((id) => id.endsWith(` ${word}`))
  }

  #exists(path: Path): boolean {
    const start = `${path.join(' ')} `
    return [...this.#commands.keys()].some((id) => `${id} `.startsWith(start))
  }

  #isTopic(path: Path): boolean {
    return this.#exists(path) && !this.isCommand(path)
  }

  /** The topic of a word, which can also be a plural or another name. */
  #topic(from: Path, word: string): Path | undefined {
    const singular = word.replace(/s$/, '')
    const starts = from[0] === 'guest' ? [['vm']] : [from]
    for (const start of from.length === 0 ? starts : [...starts, []]) {
      for (const name of [
        word,
        singular,
        ...[word, singular, `${guestTopic(start)} ${singular}`].map((candidate) => TOPIC_WORDS.get(candidate)),
      ]) {
        if (name === undefined || name === '') continue

        const path = [...start, ...name.split(' ')]
        if (start.length < from.length && COMMAND_WORDS.has(`${guestTopic(from)} ${name}`)) continue
        if (this.#isTopic(path)) return path
      }
    }

    return undefined
  }

  #commandsFor(topic: Path, word: string, next: string): readonly string[] {
    const singular = word.replace(/s$/, '')
    const own =
      COMMAND_WORDS.get(`${topic.join(' ')} ${singular}`) ?? COMMAND_WORDS.get(`${guestTopic(topic)} ${singular}`)
    const others = own ?? COMMAND_WORDS.get(`${word} ${next}`) ?? COMMAND_WORDS.get(word) ?? []
    const below = (start: Path) =>
      [word, ...others].map((command) => [...start, command].join(' ')).filter((line) => this.isCommand(pathOf(line)))
    const here = topic.length === 0 ? [] : below(topic)
    // Siblings in a subtopic, such as `file push` and `file pull`, are equally likely.
    const subtopic = pathOf(here[0] ?? '').slice(0, -1)
    if (subtopic.length > topic.length) return here.filter((line) => line.startsWith(`${subtopic.join(' ')} `))
    if (here.length > 0) return here.slice(0, 1)

    const anywhere = own !== undefined || topic.length === 0 || guestTopic(topic) === 'vm' ? below([]) : []
    if (anywhere.length > 0) return anywhere

    // `restart db` most likely means a guest, and `guest` lacks the commands that depend on the type.
    const ofGuests = topic.length === 0 ? [...below(['guest']), ...below(['vm'])] : []
    if (ofGuests.length > 0) return ofGuests.slice(0, 1)

    const byType = topic[0] === 'guest' ? compact([below(['vm'])[0], below(['lxc'])[0]]) : []
    if (byType.length > 0) return byType

    const typo = closestTypo(word, this.#below(topic))
    if (typo !== undefined) return [[...topic, typo].join(' ')]
    return topic.length === 0 ? this.#endingWith(word) : []
  }

  /** Finds commands by their last word: `login` means `auth login`. */
  #endingWith(word: string): readonly string[] {
    const found = [...this.#commands.keys()].filter(
      (id) => id.endsWith(` ${word}`) && !/^(autopilot|ct|simulator) /.test(id),
    )
    return found.length <= 3 ? found : []
  }

  #below(path: Path): ReadonlySet<string> {
    const start = path.map((word) => `${word} `).join('')
    const ids = [...this.#commands.keys()].filter((id) => id.startsWith(start))
    return new Set(ids.map((id) => id.slice(start.length).split(' ')[0] ?? ''))
  }

  #line(text: string, given: readonly string[]): Path {
    const path = pathOf(text)
    const command = this.#commands.get(path.join(' '))
    const isProxmox = command?.id.startsWith('proxmox:') === true
    const full = (isProxmox ? `proxmox ${text}` : text).split(' ')
    const args = Object.keys(command?.args ?? {}).map((name) => name.toUpperCase())
    if (!READ_ONLY_COMMANDS.has(path.at(-1) ?? '')) {
      return [...full, ...(isProxmox && text === path.join(' ') ? args : [])]
    }

    const list = [...path.slice(0, -1), 'list']
    if (path.at(-1) === 'show' && given.length === 0 && this.isCommand(list)) return this.#line(list.join(' '), given)
    if (text !== path.join(' ')) return full.map((word) => word.replace('NAME', () => given[0] ?? 'NAME'))
    if (args.length === 0) return full
    if (given.length > 0) return [...full, ...given]
    return isProxmox && command?.strict !== false ? [...full, ...args] : full
  }
}

/** The words before the first placeholder or flag. */
const pathOf = (text: string): Path => /^[a-z -]*?(?= -| [A-Z]|$)/.exec(text)?.[0].split(' ') ?? []

/** Containers and VMs have the same commands, so one entry is enough. */
const guestTopic = (topic: Path): string => topic.join(' ').replace(/^(ct|guest|lxc)\b/, 'vm')

/** The most similar word. The first letter must be the same, and short words may only differ in one letter: `top` is not `stop`. */
function closestTypo(word: string, candidates: ReadonlySet<string>): string | undefined {
  const alike = [...candidates].filter((candidate) => candidate[0] === word[0])
  return closest(word, alike, word.length < 8 ? 1 : 2)
}

export default hook
