import {commandLinesIn, mapCommands, proseParts, type Prose} from './advice.js'

/** A text, and the things that it applies to. */
export interface SharedAdvice {
  readonly subjects: readonly string[]
  readonly text: Prose
}

/** The commands that take several guests, up to the first guest. */
const FOR_SEVERAL = /^homelab proxmox (?:backup run|(?:guest|lxc|vm) (?:delete|set|shutdown|start|stop))$/
const GUEST_POSITION = 4

/** Returns each text once. Texts that differ only in the guest of their command get one command for all guests. */
export function shareAdvice(items: readonly (readonly [subject: string, text: Prose])[]): SharedAdvice[] {
  const groups = Map.groupBy(items, ([, text]) => JSON.stringify(proseParts(withGuests(text, []))))
  return [...groups.values()].map((group) => {
    const guests = new Set(group.map(([, text]) => guestIn(text) ?? ''))
    return {subjects: [...new Set(group.map(([subject]) => subject))], text: withGuests(group[0]![1], [...guests])}
  })
}

/** The guest in a text's only command, if that command takes several. */
function guestIn(text: Prose): string | undefined {
  const [words = [], other] = commandLinesIn(text).flatMap(({commands}) => commands)
  const guest = words[GUEST_POSITION]
  const takesSeveral = other === undefined && FOR_SEVERAL.test(words.slice(0, GUEST_POSITION).join(' '))
  return takesSeveral && typeof guest === 'string' && /^\d+$/.test(guest) ? guest : undefined
}

function withGuests(text: Prose, guests: readonly string[]): Prose {
  if (typeof text === 'string' || guestIn(text) === undefined) return text
  return mapCommands(text, (line) => ({
    ...line,
    commands: line.commands.map((words) => words.toSpliced(GUEST_POSITION, 1, ...guests)),
  }))
}
