import {Advice} from '../text/advice.js'

const TIME = /^(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d)(?:\.\d+)?Z$/

/** Fields with text from users or guests, which must stay unchanged even if it looks like a time. */
const VERBATIM_FIELD =
  /^(?:std(?:out|err)|(?:out|err)-data|content|config|spec|description|notes|comment|message|text|name|path|value|before|after)$/

/** A record whose `time` is named `createdAt`. */
export type WithCreatedAt<T> = {[Key in keyof T as Key extends 'time' ? 'createdAt' : Key]: T[Key]}

/**
 * Returns a backup or a rollback point for output, where its ISO 8601 `time` is named `createdAt`. Stored records keep
 * `time`, because other versions read them. The order of the fields stays, because it is the order of csv columns.
 */
export function withCreatedAt<T extends {readonly time?: string}>(record: T): WithCreatedAt<T> {
  const fields = Object.entries(record).map(([key, value]) => [key === 'time' ? 'createdAt' : key, value])
  return Object.fromEntries(fields) as WithCreatedAt<T>
}

/**
 * Cuts the UTC times in a document to whole seconds, which jq's `fromdate` requires. Parts that need no change are not
 * copied.
 */
export function withWholeSeconds<T>(value: T): T {
  if (typeof value === 'string') return value.replace(TIME, '$1Z') as T
  if (typeof value !== 'object' || value === null || value instanceof Advice) return value

  const entries: [string, unknown][] = Object.entries(value)
  const converted = entries.map(([key, field]) => [key, VERBATIM_FIELD.test(key) ? field : withWholeSeconds(field)])
  if (converted.every(([, field], index) => field === entries[index]?.[1])) return value
  return (Array.isArray(value) ? converted.map(([, item]) => item) : Object.fromEntries(converted)) as T
}
