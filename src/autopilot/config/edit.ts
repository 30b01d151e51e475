import {isMap, isScalar, isSeq, parseDocument, type YAMLMap} from 'yaml'
import {insertSetting} from './insert.js'

/** The position of a service entry in the text of a config file. */
interface Item {
  readonly name: string
  /** Text offsets of the YAML list entry: where its leading dash is, and where its value ends. */
  readonly start: number
  readonly end: number
}

interface Services {
  /** The text of the config file, with the service list converted to YAML block style (one `- item` per service). */
  readonly text: string
  readonly items: readonly Item[]
  /** The offset in the config file's text just after the `services` key. Absent if there is no such key. */
  readonly keyEnd?: number
}

/**
 * Appends services to the text of a config file, and leaves the rest unchanged.
 * @param section another top-level list to add the lines to
 */
export function withServices(before: string, lines: readonly string[], section = 'services'): string {
  if (lines.length === 0) return before

  const {items, keyEnd, text} = servicesIn(before, section)
  const [first] = items
  const indent = first === undefined ? `${indentAt(text, keyEnd ?? 0)}  ` : indentAt(text, first.start)
  const end = text.includes('\r\n') ? '\r\n' : '\n'
  const added = lines.map((line) => `${indent}- ${line}${end}`).join('')
  const start = text === '' || text.endsWith('\n') ? text : `${text}${end}`
  if (keyEnd === undefined) return `${start}${section}:${end}${added}`

  const at = nextLine(start, items.at(-1)?.end ?? keyEnd)
  return `${start.slice(0, at)}${added}${start.slice(at)}`
}

/**
 * Comments out a service in the text of a config file, and leaves the rest unchanged.
 * @param remark the reason, which becomes a comment above the service
 */
export function withoutService(before: string, name: string, remark: string): string {
  const {items, text} = servicesIn(before)
  const item = items.find((candidate) => candidate.name === name)
  if (item === undefined) return before

  const indent = indentAt(text, item.start)
  const [from, to] = [text.lastIndexOf('\n', item.start) + 1, nextLine(text, item.end)]
  const lines = text.slice(from, to).split(/(?<=\n)/)
  const hidden = lines.map((line) => {
    if (line.trim() === '') return line
    return line.startsWith(indent) ? `${indent}#${line.slice(indent.length)}` : `#${line}`
  })
  const end = text.includes('\r\n') ? '\r\n' : '\n'
  const after = `${text.slice(0, from)}${indent}# ${remark}${end}${hidden.join('')}${text.slice(to)}`
  return items.length === 1 ? withEmptyServices(after) : after
}

/** Writes `services: []` into the text of a config file that lists none, so that it does not count as emptied. */
export function withEmptyServices(before: string): string {
  const root: unknown = parseDocument(before).contents
  const inFlow = isMap(root) && root.flow === true ? insertSetting(before, {keys: ['services'], value: []}) : undefined
  if (inFlow?.isOk()) return inFlow.value

  const {keyEnd, text} = servicesIn(before)
  const end = text.includes('\r\n') ? '\r\n' : '\n'
  if (keyEnd === undefined) return `${text}${text === '' || text.endsWith('\n') ? '' : end}services: []${end}`

  const afterColon = text.indexOf(':', keyEnd) + 1
  return `${text.slice(0, afterColon)} []${text.slice(afterColon)}`
}

function servicesIn(text: string, section = 'services'): Services {
  const document = parseDocument(text, {keepSourceTokens: true, merge: true})
  const root: unknown = document.contents
  if (!isMap(root)) return {text, items: []}

  const global: unknown = root.get('global', true)
  const map = [root, global].filter((node): node is YAMLMap => isMap(node)).find((node) => node.has(section))
  const key = map?.items.find((pair) => isScalar(pair.key) && pair.key.value === section)?.key
  const seq: unknown = map?.get(section, true)
  if (root.flow === true || map?.flow === true || (isSeq(seq) && seq.flow === true && seq.items.length > 0)) {
    for (const node of [root, map, seq]) if (isMap(node) || isSeq(node)) node.flow = false
    return servicesIn(document.toString({lineWidth: 0, flowCollectionPadding: false}), section)
  }

  const keyEnd = isScalar(key) ? key.range?.[1] : undefined
  const range = isSeq(seq) ? seq.range : undefined
  // Remove the brackets of an empty YAML list (`[]`), but keep any comments between them.
  if (isSeq(seq) && seq.items.length === 0 && range) {
    return servicesIn(
      `${text.slice(0, range[0])}${text.slice(range[0] + 1, range[1] - 1)}${text.slice(range[1])}`,
      section,
    )
  }

  // A recovered config file spells out the `null` of a key without a value. No list can follow that word.
  if (isScalar(seq) && seq.value === null && seq.source !== '' && seq.range) {
    return servicesIn(`${text.slice(0, seq.range[0]).replace(/ +$/, '')}${text.slice(seq.range[1])}`, section)
  }

  const tokens = isSeq(seq) && seq.srcToken?.type === 'block-seq' ? seq.srcToken.items : []
  const items = (isSeq(seq) ? seq.items : []).flatMap((item, index): Item[] => {
    const dash = tokens[index]?.start.find(({type}) => type === 'seq-item-ind')
    const name = isMap(item) ? item.get('name') : undefined
    return dash === undefined || !isMap(item)
      ? []
      : [{name: String(name), start: dash.offset, end: item.range?.[1] ?? 0}]
  })
  return {text, items, ...(keyEnd !== undefined && {keyEnd})}
}

/** Returns the offset of the line after a YAML value. The value's range may or may not include its final line break. */
function nextLine(text: string, end: number): number {
  const at = text.indexOf('\n', text[end - 1] === '\n' ? end - 1 : end)
  return at === -1 ? text.length : at + 1
}

function indentAt(text: string, position: number): string {
  return /^[ ]*/.exec(text.slice(text.lastIndexOf('\n', position - 1) + 1))?.[0] ?? ''
}
