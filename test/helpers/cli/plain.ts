import {Advice} from '../../../src/domain/text/advice.js'

/** Returns a copy in which advice is text, for comparisons with strings. */
export function plain<T>(value: T): T {
  if (value instanceof Advice) return String(value) as T
  if (Array.isArray(value)) return value.map(plain) as T
  if (typeof value !== 'object' || value === null || Object.getPrototypeOf(value) !== Object.prototype) return value
  return Object.fromEntries(Object.entries(value).map(([key, field]) => [key, plain(field)])) as T
}
