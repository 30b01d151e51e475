import {compact} from '../../domain/compact.js'
import {Advice, joinProse, mapText, prose, type Prose} from '../../domain/text/advice.js'
import {withoutLabel} from '../../domain/text/lines.js'
import {fieldAt, columnHeader, type Column} from './columns.js'
import type {Hints} from './hints.js'
import {asTime} from './human.js'
import {printable, textWidth, truncate} from './text-width.js'
import {wrapHelp, wrapProse} from './wrap.js'

interface TableOptions {
  readonly header: boolean
  /** Omit and shorten columns so that a line fits into this number of terminal cells; absent: show everything. */
  readonly maxWidth?: number
  /** False: shorten columns, but do not omit any. */
  readonly mayDrop?: boolean
  /** Adapts the commands that the format of a column suggests. */
  readonly hints?: Hints | undefined
  /** Colours a cell. */
  readonly paint?: (text: string, column: Column<never>) => string
}

const GAP = '  '
/** Minimum width of a shortened text. */
const MIN_WIDTH = 12
const MIN_TEXT_WIDTH = 40
/** Columns that are never shortened or omitted: names, states, addresses and times. */
const ESSENTIAL = /(^|\.)(name|vmid|status|state|outcome|ip\w*|address\w*)$/i
const ACRONYMS: ReadonlySet<string> = new Set(['UPID', 'VMID'])
const SHORT_WORDS: ReadonlySet<string> = new Set(['AGE', 'AT', 'HOW', 'KEY', 'NET', 'ON', 'TAG'])

/** Formats a table; empty if there are no rows. */
export function renderTable<Row>(rows: readonly Row[], columns: readonly Column<Row>[], options: TableOptions): string {
  if (rows.length === 0) return ''

  const measured = columns.map((column) => {
    const cells = rows.map((row) => cellText(row, column, options.hints))
    const lines = options.header ? [printable(columnHeader(column)), ...cells] : cells
    const right = (column.align ?? guessAlign(rows, column)) === 'right'
    const width = lines.reduce((widest, line) => Math.max(widest, textWidth(line)), 0)
    return {column, lines, right, width}
  })
  const mayMove = options.maxWidth !== undefined && options.mayDrop !== false
  const isTooWide = lineWidth(measured) > (options.maxWidth ?? Infinity)
  const hasCommand = (column: Column<Row>) => rows.some((row) => formatCell(row, column) instanceof Advice)
  const below = columns.find((column) => mayMove && column.isFootnote && (isTooWide || hasCommand(column)))
  if (below !== undefined && below !== columns[0]) {
    const others = columns.filter((column) => column !== below)
    const label = columns.find(({key}) => key === below.labelKey) ?? columns[0]!
    return renderTable(rows, others, options) + footnotes(rows, label, below, options)
  }

  const shown = fit(chooseByRank(measured, options), options)
  const {paint} = options
  const line = (i: number): string =>
    shown
      .map(({column, lines, right, width}) => {
        const text = truncate(lines[i] ?? '', width)
        const fill = ' '.repeat(width - textWidth(text))
        const painted = paint === undefined || (options.header && i === 0) ? text : paint(text, column)
        return right ? fill + painted : painted + fill
      })
      .join(GAP)
      .trimEnd()
  return (shown[0]?.lines ?? []).map((_, i) => `${line(i)}\n`).join('')
}

/** Returns the texts of a column as paragraphs, each once, with the names of its rows. */
function footnotes<Row>(
  rows: readonly Row[],
  name: Column<Row>,
  column: Column<Row>,
  {hints, maxWidth}: TableOptions,
): string {
  const notes = new Map<string, {text: Prose; names: string[]}>()
  for (const row of rows.filter((candidate) => fieldAt(candidate, column.key) !== undefined)) {
    const text = mapText(formatCell(row, column, hints), printable)
    const earlier = notes.get(String(text))?.names ?? []
    notes.set(String(text), {text, names: [...earlier, cellText(row, name)]})
  }

  return [...notes.values()]
    .map(({names, text}) => {
      const label = names.join(', ')
      const unlabeled = typeof text === 'string' ? withoutLabel(text, label) : text
      return wrapProse(prose`\n${label}: ${unlabeled}\n`, maxWidth)
    })
    .join('')
}

/** Prints a single object as lines of `label  value`. Fields without a value are omitted. */
export function renderFields<Row>(
  row: Row,
  columns: readonly Column<Row>[],
  hints?: Hints,
  maxWidth = Infinity,
): string {
  const present = columns.filter((column) => fieldAt(row, column.key) !== undefined)
  const labels = present.map((column) => printable(sentenceCase(columnHeader(column))))
  const width = labels.reduce((widest, label) => Math.max(widest, textWidth(label)), 0)
  return present
    .map((column, i) => {
      const label = labels[i] ?? ''
      const indent = ' '.repeat(width) + GAP
      const text = cellText(row, column, hints)
      const value = column.wraps ? wrapHelp(text, maxWidth - indent.length).replaceAll('\n', `\n${indent}`) : text
      return `${label}${indent.slice(textWidth(label))}${value}\n`
    })
    .join('')
}

/** The text of a field in a table. */
function cellText<Row>(row: Row, column: Column<Row>, hints?: Hints): string {
  return printable(String(formatCell(row, column, hints)))
}

function formatCell<Row>(row: Row, column: Column<Row>, hints?: Hints): Prose {
  const value = fieldAt(row, column.key)
  if (value === undefined || value === null) return '-'

  const text = column.format ? column.format(value, row) : plainText(value)
  return hints?.adapt(text) ?? text
}

function plainText(value: unknown): Prose {
  if (value instanceof Advice) return value
  if (typeof value === 'boolean') return value ? 'yes' : 'no'
  if (Array.isArray(value)) return value.length === 0 ? '-' : joinProse(value.map(plainText), ',')
  return typeof value === 'object' ? JSON.stringify(value) : String(value)
}

function guessAlign<Row>(rows: readonly Row[], column: Column<Row>): 'left' | 'right' {
  const values = rows.map((row) => fieldAt(row, column.key)).filter((value) => value !== undefined)
  return values.length > 0 && values.every((value) => typeof value === 'number') ? 'right' : 'left'
}

interface Measured<Row> {
  readonly column: Column<Row>
  readonly lines: readonly string[]
  readonly right: boolean
  readonly width: number
}

function lineWidth(columns: readonly {readonly width: number}[]): number {
  return columns.reduce((sum, {width}) => sum + width + GAP.length, -GAP.length)
}

/** Keeps the columns without a rank, and adds the others by rank where they fit. Only texts are shortened for that. */
function chooseByRank<Row>(
  all: readonly Measured<Row>[],
  {maxWidth, mayDrop = true}: TableOptions,
): readonly Measured<Row>[] {
  if (maxWidth === undefined || !mayDrop) return all

  const chosen = new Map<Column<Row>, Measured<Row>>()
  for (const entry of all.toSorted((a, b) => (a.column.rank ?? 0) - (b.column.rank ?? 0))) {
    const {column, right, width} = entry
    const free = maxWidth - lineWidth([...chosen.values()]) - GAP.length
    const minWidth = right || column.whole ? width : Math.min(width, MIN_WIDTH)
    if (column.rank === undefined) chosen.set(column, entry)
    else if (minWidth <= free) chosen.set(column, {...entry, width: Math.min(width, free)})
  }

  return compact(all.map(({column}) => chosen.get(column)))
}

/**
 * Chooses columns so that a line fits: texts are shortened, or else columns on the right are omitted. The result can
 * still be too wide if only essential columns are left.
 */
function fit<Row>(all: readonly Measured<Row>[], {maxWidth, mayDrop = true}: TableOptions): readonly Measured<Row>[] {
  if (maxWidth === undefined) return all

  const isEssential = ({column}: Measured<Row>) =>
    column.whole ?? (column.format === asTime || ESSENTIAL.test(column.key))
  for (let shown = all; ;) {
    const excess = lineWidth(shown) - maxWidth
    if (excess <= 0) return shown

    // Numbers are never shortened, because half a number would be wrong.
    const shortened = shorten(shown, excess, (entry) => !entry.right && !isEssential(entry))
    if (shortened !== undefined) return shortened

    const optional = shown.filter((entry) => !isEssential(entry) && entry.column.isText !== true)
    const victim = optional.findLast(({column}) => !column.dropLast) ?? optional.at(-1)
    if (!mayDrop || victim === undefined) return shown

    shown = shown.filter((entry) => entry !== victim)
  }
}

/** Shortens the widest columns cell by cell; undefined if that is not enough. */
function shorten<Row>(
  columns: readonly Measured<Row>[],
  excess: number,
  isAllowed: (column: Measured<Row>) => boolean,
): readonly Measured<Row>[] | undefined {
  const widths = columns.map(({width}) => width)
  for (let left = excess; left > 0; left -= 1) {
    const spare = columns.map((entry, i) =>
      isAllowed(entry) ? (widths[i] ?? 0) - (entry.column.isText === true ? MIN_TEXT_WIDTH : MIN_WIDTH) : 0,
    )
    const most = Math.max(...spare)
    if (most <= 0) return undefined

    const at = spare.indexOf(most)
    widths[at] = (widths[at] ?? 0) - 1
  }

  return columns.map((column, i) => ({...column, width: widths[i] ?? 0}))
}

function sentenceCase(header: string): string {
  if (header !== header.toUpperCase()) return header
  return (header.length <= 3 && !SHORT_WORDS.has(header)) || ACRONYMS.has(header)
    ? header
    : header[0] + header.slice(1).toLowerCase()
}
