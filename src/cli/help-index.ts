import type {Command} from '@oclif/core'
import type {KeyHelp} from '../domain/text/key-search.js'
import {firstSentence, stemsOf, type SearchText} from '../domain/text/word-search.js'

/** A command, or one of its flags or arguments. The lists contain stems. */
export interface HelpEntry extends SearchText {
  /** `--flag` or `ARGUMENT`; undefined for the command itself. */
  readonly part?: string
  /** The first sentence of the help. */
  readonly summary: string
  readonly losesData: boolean
}

export interface IndexedCommand {
  /** E.g. `proxmox:vm:set`. */
  readonly id: string
  /** Placeholders of the required arguments. */
  readonly args: readonly string[]
  /** Positions in `HelpIndex.entries`. The first is the command itself. */
  readonly entries: readonly number[]
}

/** The searchable help. Flags that many commands share have one entry. */
export interface HelpIndex {
  readonly commands: readonly IndexedCommand[]
  readonly entries: readonly HelpEntry[]
  /** Each stem of the help, with the positions of the entries that have it anywhere in their text. */
  readonly stems: readonly (readonly [stem: string, positions: readonly number[]])[]
  /** The keys of the autopilot's config file. */
  readonly configKeys: readonly KeyHelp[]
}

type Described = Pick<Command.Cached, 'aliases' | 'args' | 'description' | 'flags' | 'hidden' | 'id' | 'summary'> & {
  readonly configKeys?: readonly KeyHelp[]
}

/** Errs on the safe side: a harmless entry that matches is only harder to find. */
const LOSES_DATA =
  /\b(apply|delete|discard|force|hard-reset|overwrit(e|ing)|permanently|prune|purge|recover|remove|replace|reset|restore|revert|revoke|roll ?back|undo|wipe|without a graceful)\b/i
/** Phrases in which such a word is harmless. */
const KEEPS_DATA =
  /"none" to remove|apply their pending|automatic rollback|remove stale locks|restore backups as isolated/gi

/** Flags such as these say nothing about a command, so only their names are indexed. */
const GENERIC_FLAGS = new Set(
  'dry-run fail-fast no-header parallel poll-interval print-native timeout warnings-as-errors wide yes'.split(' '),
)

/** The help of a command, flag or argument. */
interface HelpText {
  readonly name: string
  readonly text: string
  readonly part?: string
}

function textsOf({args, description = '', flags, id, summary = ''}: Described): HelpText[] {
  const ownFlags = Object.entries(flags).filter(([, flag]) => !flag.hidden && flag.helpGroup !== 'Global')
  return [
    {name: id.replace(/^proxmox:/, ''), text: `${summary}\n${description}`},
    ...ownFlags.map(([name, flag]) => {
      const values = flag.type === 'option' ? (flag.options ?? []) : []
      return {name, text: `${flag.description ?? ''}\n${values.join(' ')}`, part: `--${name}`}
    }),
    ...Object.entries(args).map(([name, arg]) => ({name, text: arg.description ?? '', part: name.toUpperCase()})),
  ]
}

const isGeneric = ({name, part}: HelpText): boolean => part === `--${name}` && GENERIC_FLAGS.has(name)

function entryOf(help: HelpText): HelpEntry {
  const {name, part, text} = help
  const summary = firstSentence(text)
  return {
    ...(part !== undefined && {part}),
    summary,
    losesData: LOSES_DATA.test(`${name} ${summary}`.replaceAll(KEEPS_DATA, '')),
    inName: stemsOf(name),
    inSummary: isGeneric(help) ? [] : stemsOf(summary),
  }
}

/** Indexes the help of commands. Leaves out aliases, global flags and everything that is hidden. */
export function buildHelpIndex(described: readonly Described[]): HelpIndex {
  const entries: HelpEntry[] = []
  const positions = new Map<string, number>()
  const stems = new Map<string, number[]>()
  const positionOf = (help: HelpText): number => {
    const key = JSON.stringify(help)
    const known = positions.get(key)
    if (known !== undefined) return known

    const position = entries.push(entryOf(help)) - 1
    positions.set(key, position)
    for (const word of stemsOf(isGeneric(help) ? help.name : `${help.name} ${help.text}`)) {
      const list = stems.get(word) ?? []
      list.push(position)
      stems.set(word, list)
    }

    return position
  }

  const commands = described
    .filter(({aliases, hidden, id}) => !hidden && !aliases.includes(id))
    .toSorted((a, b) => (a.id < b.id ? -1 : 1))
    .map((command) => ({
      id: command.id,
      args: Object.entries(command.args)
        .filter(([, arg], index) => arg.required === true || (index === 0 && command.id.startsWith('proxmox:')))
        .map(([name]) => name.toUpperCase()),
      entries: textsOf(command).map(positionOf),
    }))
  const configKeys = described.find(({id}) => id === 'autopilot:edit')?.configKeys ?? []
  return {commands, entries, stems: [...stems], configKeys}
}
