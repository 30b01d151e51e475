import {err, ok, type Result} from 'neverthrow'
import type {Failure} from '../../domain/failure.js'
import {Advice, type Prose} from '../../domain/text/advice.js'
import {jsonOutput} from '../../domain/text/suggestions.js'
import {withWholeSeconds} from '../../domain/time/output.js'
import type {CommandWithFields} from '../result-fields.js'
import {fieldAt, keepSortColumn, selectColumns, sortRows, terminalColumns, type Column} from './columns.js'
import {renderCsv} from './csv.js'
import type {OutputFormat, View} from './format.js'
import type {Hints} from './hints.js'
import {renderFields, renderTable} from './table.js'
import {escapeInvisible, hasInvisible, printable, printableLines} from './text-width.js'
import {wrapProse} from './wrap.js'

export interface RenderOptions {
  readonly format: OutputFormat
  readonly jq?: string
  /** The JSON fields to keep; they are selected before `jq` runs. */
  readonly fields?: readonly string[]
  /** The command's class, for the fields that its help names. */
  readonly command?: CommandWithFields
  readonly columns?: readonly string[]
  readonly sort?: string
  readonly header: boolean
  /** Stops a jq program that takes too long. */
  readonly signal?: AbortSignal
  /** Width of the terminal; absent if stdout is not a terminal. */
  readonly terminalWidth?: number
  /** Show all columns, regardless of the width. */
  readonly wide?: boolean
  /** The current time, for short forms such as `4h ago`. Without it, tables use no short forms. */
  readonly nowMs?: number
  readonly colored?: boolean
  readonly hints?: Hints
}

/**
 * Formats a command's result for stdout.
 * @returns the text, or a usage failure for an unknown column or field, or an invalid jq program
 */
export async function render<Row>(
  original: object,
  view: View<Row>,
  options: RenderOptions,
): Promise<Result<string, Failure>> {
  const value = withWholeSeconds(original)
  const viewRows = view.rows === original ? value : withWholeSeconds(view.rows)
  const rows = (viewRows ?? (Array.isArray(value) ? value : [value])) as readonly Row[]
  const columns = view.columns ?? inferColumns(rows)

  // Checked for every format, so that a wrong name is also reported when the output is JSON.
  const selected = selectColumns(columns, options.columns, options.wide)
  if (selected.isErr()) return err(selected.error)

  const sorted = sortRows(rows, columns, options.sort)
  if (sorted.isErr()) return err(sorted.error)

  const document = await buildDocument(rows === value ? sorted.value : value, columns, options)
  if (document.isErr()) return err(document.error)
  if (options.jq !== undefined) return renderJq(document.value, options.jq, options)

  switch (options.format) {
    case 'json':
      return ok(jsonText(document.value))

    case 'yaml':
      return ok(await yamlText(document.value))

    case 'csv':
      // Without `--columns`, csv contains all fields, because scripts select them by name.
      return ok(printableLines(renderCsv(sorted.value, options.columns ? selected.value : columns, options)))

    case 'name':
      return ok(sorted.value.map((row) => `${printable(view.nameOf?.(row) ?? rowName(row, view.nameKey))}\n`).join(''))

    case 'table': {
      if (view.text !== undefined) return ok(await renderText(view.text, view, options))

      const isList = view.rows !== undefined || Array.isArray(value)
      if (!isList) return ok(renderFields(rows[0] as Row, selected.value, options.hints, options.terminalWidth))

      const table = await renderList(sorted.value, columns, selected.value, options)
      return ok(options.header ? await withHeadlineAndFooter(table, view, options) : table)
    }
  }
}

/** Returns the value that JSON, YAML and jq work with, reduced to the fields of `--json a,b`. */
async function buildDocument<Row>(
  value: object,
  columns: readonly Column<Row>[],
  {command, fields, format}: RenderOptions,
): Promise<Result<object, Failure>> {
  const document = format === 'table' ? value : jsonOutput(value)
  if (fields === undefined) return ok(document)

  const {selectFields} = await import('./fields.js')
  const columnKeys = columns.map(({key}) => key)
  return selectFields(document, fields, columnKeys, command)
}

/** Like `jq -r`, prints raw strings to scripts. On a terminal, control characters are replaced. */
async function renderJq(document: object, program: string, options: RenderOptions): Promise<Result<string, Failure>> {
  const {runJq} = await import('./jq.js')
  const isRaw = options.terminalWidth === undefined
  const filtered = await runJq(document, program, options.signal, isRaw)
  return isRaw ? filtered : filtered.map((text) => printableLines(text))
}

async function yamlText(value: object): Promise<string> {
  const {Document, visit} = await import('yaml')
  const document = new Document(value, {aliasDuplicateObjects: false})
  visit(document, {
    Scalar(_, scalar) {
      if (typeof scalar.value === 'string' && hasInvisible(scalar.value.replaceAll('\n', ''))) {
        scalar.type = 'QUOTE_DOUBLE'
      }
    },
  })
  return escapeInvisible(document.toString({lineWidth: 0}))
}

async function renderList<Row>(
  rows: readonly Row[],
  columns: readonly Column<Row>[],
  selected: readonly Column<Row>[],
  options: RenderOptions,
): Promise<string> {
  const {nowMs} = options
  const maxWidth = options.wide === true ? undefined : options.terminalWidth
  const isShort = maxWidth !== undefined && nowMs !== undefined && options.columns === undefined

  return renderTable(rows, isShort ? terminalColumns(keepSortColumn(columns, options.sort), nowMs) : selected, {
    header: options.header,
    hints: options.hints,
    mayDrop: options.columns === undefined,
    ...(maxWidth !== undefined && {maxWidth}),
    ...(options.colored === true && {paint: await stateColors()}),
  })
}

async function withHeadlineAndFooter<Row>(table: string, view: View<Row>, options: RenderOptions): Promise<string> {
  const headline = await renderText(view.headline ?? '', view, options)
  const footer = await renderText(view.footer ?? '', view, options)
  return [headline, table, footer].filter((part) => part !== '').join('\n')
}

async function renderText<Row>(raw: Prose, view: View<Row>, options: RenderOptions): Promise<string> {
  const wrapped = wrapProse(raw, view.verbatim === true ? undefined : options.terminalWidth)
  const text = wrapped === '' || wrapped.endsWith('\n') ? wrapped : `${wrapped}\n`
  return options.colored === true && view.paint !== undefined && text !== '' ? view.paint(text) : text
}

const STATE_FIELD = /(status|state|outcome|health)$/i
const STATE_COLORS = {
  green: ['active', 'available', 'enabled', 'healthy', 'ok', 'online', 'running', 'started', 'verified'],
  yellow: [
    'degraded',
    'maintenance',
    'paused',
    'pending',
    'prelaunch',
    'stale',
    'suspended',
    'unknown',
    'warning',
    'warnings',
  ],
  red: [
    'broken',
    'critical',
    'damaged',
    'error',
    'expired',
    'failed',
    'full',
    'missing',
    'offline',
    'problem',
    'unavailable',
  ],
  gray: ['disabled', 'inactive', 'stopped'],
} as const

export async function stateColors(): Promise<(text: string, column: Column<never>) => string> {
  const {Chalk} = await import('chalk')
  const chalk = new Chalk({level: 1})
  const colors = Object.entries(STATE_COLORS) as [keyof typeof STATE_COLORS, readonly string[]][]
  return (text, {key}) => {
    const word = /^[a-z]+/i.exec(text)?.[0].toLowerCase() ?? ''
    const [color] = (STATE_FIELD.test(key) && colors.find(([, words]) => words.includes(word))) || []
    return color === undefined ? text : chalk[color](text)
  }
}

/** A JSON document for stdout. */
export function jsonText(value: unknown): string {
  return `${escapeInvisible(JSON.stringify(value, null, 2))}\n`
}

/** The value that `-o name` prints for a row: the one that other commands take as their argument. */
function rowName(row: unknown, nameKey?: string): string {
  if (typeof row !== 'object' || row === null) return String(row)

  for (const key of [...(nameKey === undefined ? [] : [nameKey]), 'name', 'vmid', 'upid', 'id', 'target', 'url']) {
    const value = fieldAt(row, key)
    // A guest whose name is a number could be confused with another guest's VMID.
    if (value !== undefined && !(key === 'name' && /^\d+$/.test(String(value)) && fieldAt(row, 'vmid') !== undefined)) {
      return String(value)
    }
  }

  return String(Object.values(row)[0] ?? '')
}

/** Columns from the fields of the rows, with one level of nesting. */
function inferColumns<Row>(rows: readonly Row[]): Column<Row>[] {
  const keys = new Set<string>()
  for (const row of rows) {
    // Proxmox VE replies to many changes with null.
    for (const [key, value] of Object.entries(row ?? {})) {
      if (typeof value === 'object' && value !== null && !Array.isArray(value) && !(value instanceof Advice)) {
        for (const inner of Object.keys(value as object)) keys.add(`${key}.${inner}`)
      } else {
        keys.add(key)
      }
    }
  }

  return [...keys].map((key) => ({key, ...(key.includes('.') ? {header: key.replaceAll('.', ' ')} : {})}))
}
