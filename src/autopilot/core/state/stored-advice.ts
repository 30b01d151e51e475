import {Advice} from '../../../domain/text/advice.js'

/**
 * The fields of a stored record hold plain text. The commands are listed beside them, at the top level, where no data
 * from a destination or a server can put a key.
 */
interface StoredAdvice {
  readonly $advice?: readonly {readonly field: string; readonly parts: Advice['parts']}[] | undefined
}

/** Prepares a record for `JSON.stringify`, so that `withAdvice` can bring its commands back. Never use it on a receipt. */
export function withStoredAdvice(record: object): StoredAdvice {
  const found = adviceIn(record, '')
  return {...record, $advice: found.length === 0 ? undefined : found}
}

/** Reverses `withStoredAdvice` on a record from the state database. All other text stays plain. */
export function withAdvice<T extends object>(stored: T): T {
  const {$advice: listed, ...record} = stored as StoredAdvice
  if (listed === undefined) return stored

  const known = new Map(listed.map(({field, parts}) => [`${field} ${String(new Advice(parts))}`, new Advice(parts)]))
  return JSON.parse(JSON.stringify(record), (field, value: unknown) =>
    typeof value === 'string' ? (known.get(`${field} ${value}`) ?? value) : value,
  ) as T
}

function adviceIn(value: unknown, field: string): NonNullable<StoredAdvice['$advice']> {
  if (value instanceof Advice) return [{field, parts: value.parts}]
  if (typeof value !== 'object' || value === null) return []
  return Object.entries(value).flatMap(([key, child]) => adviceIn(child, key))
}
