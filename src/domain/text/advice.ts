import {commandsOf, commandText, type CommandLine, type Place, type Words} from './command-line.js'

/**
 * Sentences with suggested commands. The commands stay values until they are printed, so that `Hints` can add the
 * context and choose the shell, and no output has to search a sentence for them.
 */
export class Advice {
  constructor(readonly parts: readonly (CommandLine | string)[]) {}

  toString(): string {
    return this.parts.map((part) => (typeof part === 'string' ? part : commandText(part))).join('')
  }

  /** Advice that is stored or sent as JSON becomes plain text, so a reader cannot be made to trust its commands. */
  toJSON(): string {
    return this.toString()
  }
}

/** Text for people. A string never suggests a command. */
export type Prose = Advice | string

type CommandTag = (literals: TemplateStringsArray, ...values: readonly Words[]) => Advice

/**
 * Suggests a command of this program. Each value is one word, and each list is several. Do not quote them.
 * @example homelab`proxmox task wait ${upid}`
 */
export const homelab: CommandTag = ([first, ...rest], ...values) =>
  new Advice([{commands: commandsOf([`homelab ${first}`, ...rest], values), place: {kind: 'this-computer'}}])

/**
 * Suggests another program, with values as for `homelab`.
 * @example runOn('node', node)`zpool status ${pool}`
 */
export function runOn(kind: Place['kind'], name?: string): CommandTag {
  const place = name === undefined ? {kind} : {kind, name}
  return (literals, ...values) => new Advice([{commands: commandsOf(literals, values), place}])
}

/**
 * A template literal that keeps the commands in its values. The result is a string if there are none.
 * @example prose`To start it: ${homelab`proxmox vm start ${vmid}`}`
 */
export function prose(literals: TemplateStringsArray, ...values: readonly (Prose | number | undefined)[]): Prose {
  const texts = values.map((value) => (typeof value === 'number' ? String(value) : value))
  return joinProse(
    literals.flatMap((literal, index) => [literal, texts[index]]),
    '',
  )
}

/** Like `Array.join`, but keeps the commands, and leaves out `undefined` and `false`. */
export function joinProse(texts: readonly (Prose | false | undefined)[], separator: string): Prose {
  const present = texts.filter((text) => text !== undefined && text !== false)
  if (present.every((text) => typeof text === 'string')) return present.join(separator)

  const parts: (CommandLine | string)[] = []
  for (const part of present.flatMap((text, index) => [index === 0 ? '' : separator, ...proseParts(text)])) {
    const last = parts.at(-1)
    if (typeof part === 'string' && typeof last === 'string') parts[parts.length - 1] = last + part
    else if (part !== '') parts.push(part)
  }

  return new Advice(parts)
}

/** Joins the sentences of a hint with periods, and leaves out the empty ones. */
export function sentences(...texts: readonly (Prose | false | undefined)[]): Prose {
  return joinProse(texts.filter(Boolean), '. ')
}

/** Chains commands for one place, so that each runs only if the one before it has succeeded. */
export function inSequence(first: Advice, ...others: readonly Advice[]): Advice {
  const following = others.flatMap(commandLinesIn).flatMap(({commands}) => commands)
  return mapCommands(first, (line) => ({...line, commands: [...line.commands, ...following]}))
}

export function proseParts(text: Prose): Advice['parts'] {
  return typeof text === 'string' ? [text] : text.parts
}

export function commandLinesIn(text: Prose | undefined): CommandLine[] {
  return proseParts(text ?? '').filter((part) => typeof part !== 'string')
}

/** Changes the commands, and keeps the sentences around them. */
export function mapCommands({parts}: Advice, change: (line: CommandLine) => CommandLine): Advice {
  return new Advice(parts.map((part) => (typeof part === 'string' ? part : change(part))))
}

/** Changes the text before, between and after the commands. */
export function mapText(text: Prose, change: (part: string, index: number) => string): Prose {
  if (typeof text === 'string') return change(text, 0)
  return new Advice(text.parts.map((part, index) => (typeof part === 'string' ? change(part, index) : part)))
}
