import {formatDuration} from '../../../../domain/time/duration.js'
import type {CheckedHour} from '../../../core/state/health-records.js'
import type {ServiceHistory} from '../data/facts.js'
import type {PageClock} from '../data/page-clock.js'
import {percent} from './indicators.js'

const HOUR_MS = 3_600_000
/**
 * Height of an uptime chart's bar for a period without failures, in percent. Bars with failures are taller, so that
 * outages are visible without color.
 */
const LOW = 55
const WIDTH = 5
const GAP = 1

interface Cell {
  readonly from: number
  readonly to: number
  checks: number
  failures: number
}

interface StripProps {
  readonly hours: readonly CheckedHour[]
  readonly to: number
  readonly cells: number
  readonly cellMs: number
  readonly clock?: PageClock
}

/**
 * Draws a bar for each recent hour or day of health checks, the newest on the right. Bars with failures are taller. If
 * `clock` is given, each bar has a tooltip with its time.
 */
export function UptimeStrip({cellMs, cells, clock, hours, to}: StripProps) {
  const end = to - (to % HOUR_MS) + HOUR_MS
  const start = end - cells * cellMs
  const all = Array.from({length: cells}, (_, index): Cell => {
    const from = start + index * cellMs
    return {from, to: from + cellMs, checks: 0, failures: 0}
  })
  for (const {checks, failures, time} of hours) {
    const cell = all[Math.floor((time - start) / cellMs)]
    if (cell === undefined) continue

    cell.checks += checks
    cell.failures += failures
  }

  return (
    <svg
      class={clock === undefined ? 'strip merged' : 'strip'}
      viewBox={`0 0 ${cells * WIDTH} 100`}
      preserveAspectRatio="none"
      role="img"
      aria-label={summary(all)}
    >
      {clock === undefined
        ? merged(all).map(([kind, path]) => <path class={kind} d={path} />)
        : all.map((cell, index) => (
            <path class={kindOf(cell)} d={bar(kindOf(cell), index, WIDTH - GAP)}>
              <title>{`${clock.text(cell.from)}: ${textOf(cell)}`}</title>
            </path>
          ))}
    </svg>
  )
}

/** Draws a bar for each recent health check, the newest on the right. */
export function LastChecks({checks, clock}: {readonly checks: ServiceHistory['last']; readonly clock: PageClock}) {
  const [first] = checks
  if (first === undefined) return <></>

  const failed = checks.filter(({responseMs}) => responseMs === undefined).length
  const text = `Health checks since ${clock.text(first.time)}: ${failed === 0 ? 'no failures' : `${failed} failed`}`
  return (
    <figure>
      <figcaption>{text}</figcaption>
      <svg
        class="strip"
        viewBox={`0 0 ${checks.length * WIDTH} 100`}
        preserveAspectRatio="none"
        role="img"
        aria-label={text}
      >
        {checks.map(({responseMs, time}, index) => {
          const kind = responseMs === undefined ? 'bad' : 'good'
          return (
            <path class={kind} d={bar(kind, index, WIDTH - GAP)}>
              <title>{`${clock.text(time)}: ${responseMs === undefined ? 'failed' : `${responseMs} ms`}`}</title>
            </path>
          )
        })}
      </svg>
    </figure>
  )
}

type Kind = 'bad' | 'good' | 'none'

const BAR_HEIGHTS: Readonly<Record<Kind, number>> = {bad: 100, good: LOW, none: 8}

function kindOf({checks, failures}: Cell): Kind {
  if (checks === 0) return 'none'
  return failures === 0 ? 'good' : 'bad'
}

function bar(kind: Kind, index: number, width: number): string {
  const height = BAR_HEIGHTS[kind]
  return `M${index * WIDTH} 100v-${height}h${width}v${height}z`
}

/**
 * Merges adjacent bars of the same kind into one SVG path, which keeps the page small. A CSS mask draws the gaps
 * between the bars.
 */
function merged(cells: readonly Cell[]): [Kind, string][] {
  const paths = new Map<Kind, string>()
  for (let index = 0, end = 0; index < cells.length; index = end) {
    const kind = kindAt(cells, index)
    while (end < cells.length && kindAt(cells, end) === kind) end++
    paths.set(kind, (paths.get(kind) ?? '') + bar(kind, index, (end - index) * WIDTH))
  }

  return [...paths]
}

function kindAt(cells: readonly Cell[], index: number): Kind {
  const cell = cells[index]
  return cell === undefined ? 'none' : kindOf(cell)
}

function textOf({checks, failures}: Cell): string {
  if (checks === 0) return 'not checked'
  return failures === 0 ? 'up' : `${percent(failures / checks, 0)} of the checks failed`
}

function summary(cells: readonly Cell[]): string {
  const [first] = cells
  const span = first === undefined ? '' : formatDuration(((cells.at(-1)?.to ?? 0) - first.from) / 1000)
  const bad = cells.filter((cell) => kindOf(cell) === 'bad').length
  const size = first === undefined || first.to - first.from === HOUR_MS ? 'hour' : 'day'
  return `Last ${span}: ${bad === 0 ? 'no failures' : `failures in ${bad} ${size}${bad === 1 ? '' : 's'}`}`
}

interface Point {
  readonly x: number
  readonly y: number
}

/** Returns an SVG path through the points. The line is interrupted where two points are more than `maxGap` apart. */
export function linePath(points: readonly Point[], maxGap = Number.POSITIVE_INFINITY): string {
  return points
    .map(({x, y}, index) => {
      const before = points[index - 1]
      const isStart = before === undefined || x - before.x > maxGap
      return `${isStart ? 'M' : 'L'}${x.toFixed(1)} ${y.toFixed(1)}`
    })
    .join('')
}
