import {err, ok, type Result} from 'neverthrow'
import {fail, failure, type Failure} from '../../domain/failure.js'
import type {Prose} from '../../domain/text/advice.js'
import {naturalOrder} from '../../domain/text/natural-order.js'
import {closest} from '../../domain/text/suggest.js'

/** One column of a list, named after the JSON field it shows. */
export interface Column<Row> {
  /** Path of the field in the JSON: `name`, `placement.node`. */
  readonly key: string
  /** Heading in tables; default: the last part of the key. */
  readonly header?: string
  /** Formats the value for tables; csv contains the raw value. */
  readonly format?: (value: unknown, row: Row) => Prose
  /** False if the column is only shown on request (`--columns`). */
  readonly default?: boolean
  readonly align?: 'left' | 'right'
  /**
   * True if the column is never shortened or omitted on a narrow terminal, e.g. because another command takes its value
   * as an argument. By default, only names, states, addresses and times are essential. With a `rank`, the column is
   * shown whole or not at all.
   */
  readonly whole?: boolean
  /** A sentence, which is shortened last. */
  readonly isText?: boolean
  /** A text that must be read completely: if the table is too wide, or the text suggests a command, it is printed below it. */
  readonly isFootnote?: boolean
  /** The column whose value introduces a footnote. Default: the first. */
  readonly labelKey?: string
  /** Makes the column optional on a terminal: the space that the others leave goes to rank 1 first, then to rank 2. */
  readonly rank?: number
  /** True if the column may be shortened, but is omitted only after all others that can be. */
  readonly dropLast?: boolean
  /** True if a long value wraps on a terminal, when a single object is printed. Not for values that people copy. */
  readonly wraps?: boolean
  /** Overrides for the default table on a terminal. They do not apply to pipes, `--columns` and `--wide`. */
  readonly terminal?: {
    readonly key?: string
    readonly default?: boolean
    readonly format?: (value: unknown, row: Row, nowMs: number) => Prose
  }
}

/** The default columns on a terminal, in their short forms. Relative times count from `nowMs`. */
export function terminalColumns<Row>(columns: readonly Column<Row>[], nowMs: number): Column<Row>[] {
  return columns
    .map((column): Column<Row> => {
      const {format, ...overrides} = column.terminal ?? {}
      return {...column, ...overrides, ...(format && {format: (value, row) => format(value, row, nowMs)})}
    })
    .filter((column) => column.default !== false)
}

/** Keeps a narrow terminal from omitting the column that the rows are sorted by. */
export function keepSortColumn<Row>(columns: readonly Column<Row>[], sort = ''): readonly Column<Row>[] {
  const sorted = findColumn('--sort', sort.split(':')[0] ?? '', columns).unwrapOr(undefined)
  return columns.map((column) => {
    const {rank: _rank, ...unranked} = column
    return column === sorted ? {...unranked, whole: true} : column
  })
}

/** The value at a path such as `placement.node`; undefined if a part of the path does not exist. */
export function fieldAt(row: unknown, path: string): unknown {
  let value = row
  for (const part of path.split('.')) {
    if (typeof value !== 'object' || value === null) return undefined

    value = (value as Record<string, unknown>)[part]
  }

  return value
}

/** Derives a heading from a key: `memoryBytes` -> `MEMORY BYTES`, `placement.node` -> `NODE`. */
export function columnHeader<Row>(column: Column<Row>): string {
  if (column.header !== undefined) return column.header

  const last = column.key.slice(column.key.lastIndexOf('.') + 1)
  return last.replaceAll(/([a-z\d])([A-Z])/g, '$1 $2').toUpperCase()
}

/**
 * The columns that `--columns a,b` names, in this order. Without it, the default columns, or all with `--wide`. Fails
 * with `usage` for an unknown or ambiguous column.
 */
export function selectColumns<Row>(
  columns: readonly Column<Row>[],
  names: readonly string[] | undefined,
  wide = false,
): Result<readonly Column<Row>[], Failure> {
  if (names === undefined) return ok(wide ? columns : columns.filter((column) => column.default !== false))

  const selected: Column<Row>[] = []
  for (const name of names) {
    const column = findColumn('--columns', name, columns)
    if (column.isErr()) return err(column.error)

    selected.push(column.value)
  }

  return ok(selected)
}

/**
 * Sorts rows by a column. Equal rows keep their order. Fails with `usage` for an unknown or ambiguous column, or an
 * invalid direction.
 */
export function sortRows<Row>(
  rows: readonly Row[],
  columns: readonly Column<Row>[],
  sort: string | undefined,
): Result<readonly Row[], Failure> {
  if (sort === undefined) return ok(rows)

  const [name = '', direction = 'asc', ...rest] = sort.split(':')
  const column = findColumn('--sort', name, columns)
  if (column.isErr()) return err(column.error)

  const {key} = column.value
  if (rest.length > 0 || (direction !== 'asc' && direction !== 'desc')) {
    return fail('usage', `--sort: invalid direction in "${sort}"`, {
      hint: `use --sort ${name} or --sort ${name}:desc`,
    })
  }

  const sign = direction === 'desc' ? -1 : 1
  return ok(
    [...rows].sort((a, b) => {
      const left = fieldAt(a, key)
      const right = fieldAt(b, key)
      // Missing values come last in both directions.
      const order = naturalOrder(left, right)
      return left === undefined || right === undefined ? order : sign * order
    }),
  )
}

/** Finds a column by its field, its heading, or the start of one of them: `memoryBytes`, `memory`, `mem`. */
function findColumn<Row>(flag: string, name: string, columns: readonly Column<Row>[]): Result<Column<Row>, Failure> {
  const desired = plainName(name)
  const exact =
    columns.find(({key}) => key === name) ?? columns.find(({key}) => key.toLowerCase() === name.toLowerCase())
  if (exact !== undefined) return ok(exact)
  if (desired === '') return err(unknownColumn(flag, name, columns))

  const heading = (column: Column<Row>) => plainName(columnHeader(column))
  const titled = columns.filter((column) => heading(column) === desired)
  const found =
    titled.length > 0
      ? titled
      : columns.filter((column) => [plainName(column.key), heading(column)].some((known) => known.startsWith(desired)))
  if (found.length === 0) return err(unknownColumn(flag, name, columns))

  // `mem` means MEMORY, even if there is also a column MEMORY USED.
  const shortest = found.find((column) =>
    found.every(
      (other) => other === column || (heading(other) !== heading(column) && heading(other).startsWith(heading(column))),
    ),
  )
  if (shortest !== undefined) return ok(shortest)

  const keys = found.map(({key}) => key)
  return fail('usage', `${flag}: "${name}" matches several columns`, {
    hint: `use one of ${keys.join(', ')}`,
    details: {flag: flag.slice(2), value: name, known: keys},
  })
}

/** Normalizes a name: `MEMORY USED`, `memory-used` and `memoryUsed` are equal. */
function plainName(name: string): string {
  return name.toLowerCase().replaceAll(/[\s_-]/g, '')
}

function unknownColumn<Row>(flag: string, name: string, columns: readonly Column<Row>[]): Failure {
  const keys = columns.map((column) => column.key)
  const near = closest(name, keys)
  const known = `columns: ${keys.join(', ')}`
  return failure('usage', `${flag}: unknown column "${name}"`, {
    hint: near ? `did you mean ${near}? ${known}` : known,
    details: {flag: flag.slice(2), value: name, known: keys},
  })
}
