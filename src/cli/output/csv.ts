import {Advice} from '../../domain/text/advice.js'
import {fieldAt, type Column} from './columns.js'

/** Rows as RFC 4180 CSV: raw values, CRLF line ends, quotes where needed. A missing value is an empty field, a list is joined by `;`. */
export function renderCsv<Row>(
  rows: readonly Row[],
  columns: readonly Column<Row>[],
  options: {header: boolean},
): string {
  const head = options.header ? [columns.map((column) => column.key)] : []
  const body = rows.map((row) => columns.map((column) => csvField(fieldAt(row, column.key))))
  return [...head, ...body].map((line) => `${line.map((field) => quote(field)).join(',')}\r\n`).join('')
}

/** Spreadsheets run a field that begins like a formula, even in quotes. A leading apostrophe marks it as text. */
function csvField(value: unknown): string {
  const text = csvText(value)
  return typeof value !== 'number' && /^[=+@\t\r-]/.test(text) ? `'${text}` : text
}

function csvText(value: unknown): string {
  if (value === undefined || value === null) return ''
  if (Array.isArray(value) && value.every((item) => isScalar(item))) return value.join(';')
  return isScalar(value) ? String(value) : JSON.stringify(value)
}

function isScalar(value: unknown): boolean {
  return typeof value !== 'object' || value instanceof Advice
}

function quote(field: string): string {
  return /[",\r\n]/.test(field) ? `"${field.replaceAll('"', '""')}"` : field
}
