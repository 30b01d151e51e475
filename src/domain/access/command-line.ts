import {compact} from '../compact.js'
import {withLxcTopic} from '../text/topic-alias.js'

/** A command line without the leading `homelab`. */
export interface ParsedCommandLine {
  /** The command's words, e.g. `proxmox vm start`. */
  readonly command: string
  /** Arguments and values of flags. */
  readonly words: readonly string[]
  /** The long flags and settings, without their values, e.g. `--start` and `memory=`. They decide which privileges the command needs. */
  readonly options: readonly string[]
  /** Everything after the command, as typed. */
  readonly args: readonly string[]
  /** For `vm create` and `lxc create`: the settings of each guest, including those from its file and the configuration. */
  readonly newGuests?: readonly NewGuestSettings[]
  /** The arguments by their meaning. Only set where the command's definition was loaded. */
  readonly given?: GivenArguments
}

interface GivenArguments {
  /** Pairs of a long flag without dashes and its value. */
  readonly flags: NewGuestSettings
  /** The names or VMIDs of the guests that the command acts on or copies. */
  readonly guests: readonly string[]
  /** The name of the guest that the command creates. */
  readonly newName: string | undefined
}

/** Pairs of a flag without dashes and its value, e.g. `['cores', '4']`. The value is empty if it is unknown. */
export type NewGuestSettings = readonly (readonly [flag: string, value: string])[]

export interface KnownCommand {
  /** The oclif command ID, e.g. `proxmox:vm:start`. */
  readonly id: string
  readonly hiddenAliases: readonly string[]
}

/** Finds the command that a line begins with; `homelab` and `proxmox` may be omitted. */
export function parseCommandLine(
  typed: readonly string[],
  commands: readonly KnownCommand[],
): ParsedCommandLine | undefined {
  const line = withLxcTopic(typed[0] === 'homelab' ? typed.slice(1) : typed)
  for (const words of [line, ['proxmox', ...line]]) {
    for (let length = words.length; length > 0; length--) {
      const id = words.slice(0, length).join(':')
      const known =
        commands.find(({hiddenAliases}) => hiddenAliases.includes(id)) ?? commands.find((entry) => entry.id === id)
      if (known === undefined) continue

      const rest = words.slice(length)
      const own = rest.includes('--') ? rest.slice(0, rest.indexOf('--')) : rest
      return {
        command: known.id.replaceAll(':', ' '),
        args: own,
        words: own.filter((word) => !word.startsWith('-')),
        options: [...new Set(compact(own.map((word) => /^(?:--[\w-]+|[a-z]+\d*=)/.exec(word)?.[0])))],
      }
    }
  }

  return undefined
}

/** The parts of an oclif flag that decide how it can be typed. */
interface KnownFlag {
  readonly type: string
  readonly char?: string
  readonly aliases?: readonly string[]
  readonly allowNo?: boolean
}

/**
 * Returns the first flag that a command does not have, without its value, e.g. `--inplace`. Unlike the command's own
 * parser, this accepts flags without values. Of joined short flags such as `-ny`, only the first is checked.
 */
export function unknownFlag(args: readonly string[], flags: Readonly<Record<string, KnownFlag>>): string | undefined {
  const spellings = Object.entries(flags).flatMap(([name, {aliases = [], allowNo, char}]) => [
    ...[name, ...aliases].map((long) => `--${long}`),
    ...(allowNo === true ? [`--no-${name}`] : []),
    ...(char === undefined ? [] : [`-${char}`]),
  ])
  const typed = compact(args.map((word) => /^(?:--[^\s=]+(?==|$)|-[a-z](?=\S*$))/i.exec(word)?.[0]))
  return typed.find((flag) => !spellings.includes(flag))
}

/** Separates flags and their values from the other arguments. A missing value is empty, and `--no-x` is the flag `no-x`. */
export function splitArguments(
  args: readonly string[],
  known: Readonly<Record<string, KnownFlag>>,
): {readonly flags: NewGuestSettings; readonly positional: readonly string[]} {
  const flags: [string, string][] = []
  const positional: string[] = []
  const words = args.flatMap((word) => /^(--[\w-]+(?==)|-[fl])=?(.+)$/s.exec(word)?.slice(1) ?? [word])
  for (let index = 0; index < words.length; index++) {
    const word = words[index] ?? ''
    if (!word.startsWith('-')) {
      positional.push(word)
      continue
    }

    const typed = word.replace(/^--?/, '')
    const [name = typed, flag] =
      Object.entries(known).find(([long, {aliases = [], char}]) => [long, char, ...aliases].includes(typed)) ?? []
    const hasValue = flag?.type === 'option' && !/^-./.test(words[index + 1] ?? '--')
    flags.push([name, hasValue ? (words[++index] ?? '') : ''])
  }

  return {flags, positional}
}

/** @param isVariadic true if the command's only argument takes several words */
export function givenArguments(
  {args, command}: ParsedCommandLine,
  known: Readonly<Record<string, KnownFlag>>,
  isVariadic: boolean,
): GivenArguments {
  const {flags, positional} = splitArguments(args, known)
  const [first, second] = positional
  if (/ (?:vm|lxc) create$/.test(command)) return {flags, guests: [], newName: first}

  const valueOf = (name: string) => flags.find(([flag]) => flag === name)?.[1]
  const newName = command.endsWith(' clone') ? second : valueOf('as')
  if (valueOf('selector') !== undefined || command.startsWith('proxmox task ')) return {flags, guests: [], newName}

  // The last word names the snapshot.
  const hasSnapshot = /snapshot (?:create|delete|rollback)$/.test(command) && second !== undefined
  const takesSeveral = isVariadic && !/ (?:exec|ssh|tag \w+)$/.test(command)
  const words = hasSnapshot ? positional.slice(0, -1) : positional.slice(0, takesSeveral ? undefined : 1)
  return {flags, guests: words.map((word) => word.replace(/@.*/, '')), newName}
}

const CREATES_GUEST = /^(?:(?:autopilot|proxmox backup) restore|proxmox (?:vm|lxc) (?:clone|create|import))$/

export function createsGuest({command, options}: ParsedCommandLine): boolean {
  return CREATES_GUEST.test(command) && !options.includes('--in-place')
}
