import type {CST} from 'yaml'
import {isRecord} from '../unknown-value.js'

/**
 * Returns the number of the first line with a tab that cloud-init's YAML parser, PyYAML, rejects. Unlike the YAML
 * standard, it accepts tabs only in comments, in quotes, and after the indentation of a block scalar.
 */
export async function lineOfStrayTab(text: string): Promise<number | undefined> {
  if (!text.includes('\t')) return undefined

  const {Parser} = await import('yaml')
  const offsets = [...new Parser().parse(text)].flatMap((token) => strayTabs(token))
  const [first] = offsets.toSorted((a, b) => a - b)
  return first === undefined ? undefined : text.slice(0, first).split('\n').length
}

const MAY_HAVE_TABS = new Set(['comment', 'double-quoted-scalar', 'single-quoted-scalar'])

/** Returns offsets of stray tabs in any part of a syntax tree. */
function strayTabs(node: unknown): number[] {
  if (Array.isArray(node)) return node.flatMap((item) => strayTabs(item))
  if (!isRecord(node)) return []

  const inChildren = strayTabs(Object.values(node))
  const {offset, source, type} = node
  if (typeof source !== 'string' || MAY_HAVE_TABS.has(String(type))) return inChildren
  if (type === 'block-scalar') return [...inChildren, ...tabsInIndentation(node as unknown as CST.BlockScalar)]
  return source.includes('\t') ? [...inChildren, Number(offset) + source.indexOf('\t')] : inChildren
}

function tabsInIndentation({indent: outer, offset, props, source}: CST.BlockScalar): number[] {
  const header = props.map((token) => ('source' in token ? token.source : '')).join('')
  const stated = /^[>|][+-]?(\d)/.exec(header)?.[1]
  const detected = /^ *(?=[^\n\r ])/m.exec(source)?.[0].length ?? 0
  const indent = stated === undefined ? Math.max(detected, outer + 1) : outer + Number(stated)
  const tabs = [...source.matchAll(/^ *\t/gm)].filter(([start]) => start.length <= indent)
  return tabs.map(({index}) => offset + header.length + index)
}
