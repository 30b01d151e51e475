import {dictionary} from '../../dictionary.js'
import type {Values} from '../../entry/kind.js'
import {splitList} from '../settings.js'

/** A line that the staged copy of /etc/network/interfaces adds or removes. */
interface StagedLine {
  /** With its sign, e.g. `+ mtu 9000`. */
  readonly text: string
  /** Name of the setting in the API. */
  readonly key: string
  /** The interfaces that the line can belong to. A hunk does not always show the start of its stanza. */
  readonly interfaces: readonly string[]
}

interface Line {
  readonly sign: '+' | '-'
  readonly text: string
  /** Undefined before the first stanza of a hunk, and empty outside all stanzas. */
  readonly owner: string | undefined
}

const KEYS = dictionary({
  auto: 'autostart',
  iface: 'method',
  'bond-slaves': 'slaves',
  'bond-primary': 'bond-primary',
  ovs_mtu: 'mtu',
})

/**
 * Finds the staged changes in the diff that `GET /nodes/{node}/network` returns, which is their only trace in the API. The first
 * write to a handwritten file also adds a header and sorts the stanzas. That is not a change.
 * @param rows the interfaces of the same answer
 */
export function stagedLines(diff: string, rows: readonly Values[]): StagedLine[] {
  const hunks = diff.split(/^(?=@@ )/m).filter((hunk) => hunk.startsWith('@@ '))
  const lines = hunks.flatMap((hunk) => {
    const [range = '', ...body] = hunk.split('\n')
    const candidates = ownersOfStart(body, rows)
    const changed = changedLines(body, /^@@ -[01]\b/.test(range) ? '' : undefined)
    return changed.map((line) => ({...line, interfaces: line.owner === undefined ? candidates : [line.owner]}))
  })
  const count = (sign: string, {owner, text}: Line) =>
    lines.filter((line) => line.sign === sign && line.owner === owner && line.text === text).length
  return lines
    .filter((line) => line.owner === undefined || count('+', line) !== count('-', line))
    .map(({interfaces, sign, text}) => ({text: `${sign} ${text}`, key: settingKey(text), interfaces}))
}

function changedLines(body: readonly string[], firstOwner: string | undefined): Line[] {
  const owners = {'-': firstOwner, '+': firstOwner}
  return body.flatMap((raw): Line[] => {
    const text = raw.slice(1).trim().replaceAll(/\s+/g, ' ')
    const signs = (['-', '+'] as const).filter((sign) => raw.startsWith(sign) || raw.startsWith(' '))
    for (const sign of signs) owners[sign] = stanzaOf(text) ?? owners[sign]
    // A line that both files share is a change if it belongs to another interface now.
    if (text === '' || (signs.length === 2 && owners['-'] === owners['+'])) return []
    return signs
      .filter((sign) => owners[sign] !== '' || !text.startsWith('#'))
      .map((sign) => ({sign, text, owner: owners[sign]}))
  })
}

/** The interface whose stanza starts with this line. */
function stanzaOf(text: string): string | undefined {
  return /^source(-directory)? /.test(text) ? '' : /^(?:auto|iface|allow-\S+) (\S+)/.exec(text)?.[1]
}

/** The interfaces that fit the lines before the first stanza of a hunk. */
function ownersOfStart(body: readonly string[], rows: readonly Values[]): string[] {
  const texts = body.filter((raw) => /^[ +]/.test(raw)).map((raw) => raw.slice(1).trim())
  const end = texts.findIndex((text) => stanzaOf(text) !== undefined)
  const start = (end === -1 ? texts : texts.slice(0, end)).filter((text) => text !== '')
  const fitting = rows.filter((row) => start.every((text) => hasLine(row, text)))
  const next = rows.find(({iface}) => iface === stanzaOf(texts[end] ?? ''))
  const previous = fitting.filter(({priority}) => Number(priority) + 1 === Number(next?.['priority']))
  return (previous.length > 0 ? previous : fitting).map(({iface}) => String(iface))
}

function hasLine(row: Values, text: string): boolean {
  const key = settingKey(text)
  if (key === 'comments') return String(row[key] ?? '').includes(text.slice(1))
  if ([row['options'], row['options6']].flat().includes(text)) return true
  // The API splits these options into several settings.
  if (key === 'ovs_options') return row['ovs_type'] !== undefined

  const values = splitList(String(row[key] ?? ''))
  const words = text.split(/\s+/).slice(1)
  return row[key] !== undefined && words.every((word) => ['none', 'yes', ...values].includes(word))
}

function settingKey(text: string): string {
  const [word = '', value = ''] = text.split(/\s+/)
  const family = value.includes(':') ? '6' : ''
  if (word.startsWith('#')) return 'comments'
  if (word === 'address') return `cidr${family}`
  if (word === 'gateway') return `gateway${family}`
  return KEYS[word] ?? (/^(bond|bridge)-/.test(word) ? word.replaceAll('-', '_') : word)
}
