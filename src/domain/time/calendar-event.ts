import {err, ok, type Result} from 'neverthrow'
import {dictionary} from '../dictionary.js'

/** A parsed `schedule` of Proxmox VE. Each set contains the matching values; an absent set matches all values. */
export interface CalendarEvent {
  /** Days of the week; 0 is Monday. */
  readonly weekdays?: ReadonlySet<number>
  readonly years?: ReadonlySet<number>
  readonly months?: ReadonlySet<number>
  readonly days?: ReadonlySet<number>
  readonly hours?: ReadonlySet<number>
  readonly minutes?: ReadonlySet<number>
  readonly seconds?: ReadonlySet<number>
}

const WEEKDAYS = ['monday', 'tuesday', 'wednesday', 'thursday', 'friday', 'saturday', 'sunday']

const SPECIALS = dictionary<string>({
  minutely: '*:*:00',
  hourly: '*:00:00',
  daily: '00:00:00',
  weekly: 'mon 00:00:00',
  monthly: '*-*-1 00:00:00',
  quarterly: '*-1,4,7,10-1 00:00:00',
  semiannually: '*-1,7-1 00:00:00',
  'semi-annually': '*-1,7-1 00:00:00',
  yearly: '*-1-1 00:00:00',
  annually: '*-1-1 00:00:00',
})

interface Bounds {
  readonly low: number
  readonly high: number
}
const YEAR: Bounds = {low: 1970, high: 2200}
const MONTH: Bounds = {low: 1, high: 12}
const DAY: Bounds = {low: 1, high: 31}
const HOUR: Bounds = {low: 0, high: 23}
const MINUTE: Bounds = {low: 0, high: 59}

// Parses `*`, `3`, `1..5`, each with an optional step (`2..20/3`), or several separated by commas. `undefined`: not such a list;
// `null`: any value.
function parseValues(text: string, {low, high}: Bounds): ReadonlySet<number> | null | undefined {
  if (text === '*') return null

  const values = new Set<number>()
  for (const item of text.split(',')) {
    const parts = /^(?:\*|(\d{1,4})(?:\.\.(\d{1,4}))?)(?:\/(\d{1,4}))?$/.exec(item)
    if (parts === null) return undefined

    const [, first, last, step] = parts
    const from = first === undefined ? low : Number(first)
    // `3/10` is every tenth value from 3 on; `3` is only 3.
    const impliedEnd = first === undefined || step !== undefined ? high : from
    const to = last === undefined ? impliedEnd : Number(last)
    if (from < low || to > high || from > to || step === '0') return undefined

    for (let value = from; value <= to; value += Number(step ?? 1)) values.add(value)
  }

  return values
}

function weekday(text: string): number | undefined {
  const index = WEEKDAYS.findIndex((name) => name === text || name.slice(0, 3) === text)
  return index === -1 ? undefined : index
}

function parseWeekdays(text: string): ReadonlySet<number> | undefined {
  const days = new Set<number>()
  for (const item of text.toLowerCase().split(',')) {
    const [from, to = from, ...more] = item.split('..').map(weekday)
    if (from === undefined || to === undefined || more.length > 0) return undefined

    for (let day = from; ; day = (day + 1) % 7) {
      days.add(day)
      if (day === to) break
    }
  }

  return days
}

type Fields = Partial<Record<keyof CalendarEvent, ReadonlySet<number>>>

function readFields(
  texts: readonly string[],
  keys: readonly (readonly [keyof CalendarEvent, Bounds])[],
): Fields | undefined {
  const fields: Fields = {}
  for (const [index, [key, bounds]] of keys.entries()) {
    const values = parseValues(texts[index]!, bounds)
    if (values === undefined) return undefined
    if (values !== null) fields[key] = values
  }

  return fields
}

function parseDate(text: string): Fields | undefined {
  const parts = text.split('-')
  if (parts.length === 3) {
    return readFields(parts, [
      ['years', YEAR],
      ['months', MONTH],
      ['days', DAY],
    ])
  }

  return parts.length === 2
    ? readFields(parts, [
        ['months', MONTH],
        ['days', DAY],
      ])
    : undefined
}

/** Parses `HH:MM[:SS]`, or only minutes, which then apply to every hour. */
function parseTime(text: string): Fields | undefined {
  const parts = text.split(':')
  if (parts.length === 1) {
    return readFields(
      [text, '0'],
      [
        ['minutes', MINUTE],
        ['seconds', MINUTE],
      ],
    )
  }

  if (parts.length > 3) return undefined
  return readFields([...parts, '0'].slice(0, 3), [
    ['hours', HOUR],
    ['minutes', MINUTE],
    ['seconds', MINUTE],
  ])
}

/**
 * Parses a calendar event: `[WEEKDAYS] [DATE] [TIME]` or a word such as `daily`. The default time is midnight. Fails
 * with the part of the text that could not be parsed.
 */
export function parseCalendarEvent(text: string): Result<CalendarEvent, string> {
  const special = SPECIALS[text.trim().toLowerCase()]
  const words = (special ?? text).trim().split(/\s+/)
  if (words[0] === '') return err(text)

  const rest = (): string => text.trim().slice(text.trim().length - words.join(' ').length)
  let event: Fields = {}
  const days = parseWeekdays(words[0]!)
  if (days !== undefined) {
    event.weekdays = days
    words.shift()
  }

  const date = words[0] === undefined || words[0].includes(':') ? undefined : parseDate(words[0])
  if (date !== undefined) {
    event = {...event, ...date}
    words.shift()
  }

  const time = words[0] === undefined ? parseTime('0:0:0') : parseTime(words[0])
  if (time === undefined || words.length > 1) return err(rest())
  return ok({...event, ...time})
}

/** How often a schedule is due on an average day, such as 24 for `hourly` and 1/7 for `weekly`. 1 if it is absent or invalid. */
export function runsPerDay(schedule: string | undefined): number {
  const event = parseCalendarEvent(schedule ?? '').unwrapOr(undefined)
  if (event === undefined) return 1

  const {days, hours, minutes, months, weekdays} = event
  const shareOfDays = ((weekdays?.size ?? 7) / 7) * ((days?.size ?? 31) / 31) * ((months?.size ?? 12) / 12)
  return shareOfDays * (hours?.size ?? 24) * (minutes?.size ?? 60)
}
