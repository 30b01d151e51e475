import type {Child} from 'hono/jsx'
import type {HealthState} from '../../settings/health.js'
import {DAY_MS, formatDuration} from '../../../domain/time/duration.js'
import type {ScheduledJob} from '../data/facts.js'
import type {RunRow, StepRow} from '../../runs/history.js'

/** Formats the times of a page. */
export class PageClock {
  readonly #format: Intl.DateTimeFormat

  constructor(
    readonly now: number,
    readonly timeZone: string,
  ) {
    this.#format = new Intl.DateTimeFormat('en-GB', {timeZone, dateStyle: 'medium', timeStyle: 'short'})
  }

  text(time: number): string {
    return this.#format.format(time)
  }

  /** `at 03:30` for today and the next 24 hours, otherwise with the date. */
  at(time: number): string {
    const [day, hour] = this.text(time).split(', ')
    const isSoon = time > this.now && time - this.now < DAY_MS
    return isSoon || this.text(this.now).startsWith(`${day},`) ? `at ${hour}` : `on ${day}, ${hour}`
  }
}

/** Rating of a state. Each has its own icon, so that states can be recognised without colours. */
export type Tone = 'bad' | 'busy' | 'good' | 'idle' | 'warn'

const HEALTH: Readonly<Record<HealthState | 'warning', Tone>> = {
  up: 'good',
  down: 'bad',
  failing: 'warn',
  unreachable: 'warn',
  unknown: 'warn',
  warning: 'warn',
  maintenance: 'idle',
}

export const toneOfHealth = (state: HealthState | 'warning' | undefined): Tone =>
  state === undefined ? 'idle' : HEALTH[state]

/** Returns the label and the tone for the state of a run. */
export function runState({active, outcome}: Pick<RunRow, 'outcome'> & {readonly active: boolean}): [Tone, string] {
  if (outcome === 'ok') return ['good', 'done']
  if (outcome === 'failed') return ['bad', 'failed']
  return active ? ['busy', 'running'] : ['warn', 'interrupted']
}

const STEPS: Readonly<Record<StepRow['outcome'], [Tone, string]>> = {
  ok: ['good', 'done'],
  failed: ['bad', 'failed'],
  unknown: ['warn', 'unknown'],
  missed: ['warn', 'to be made up for'],
  planned: ['idle', 'waiting'],
  started: ['busy', 'running'],
  done: ['idle', 'done'],
}

export const stepState = ({outcome}: Pick<StepRow, 'outcome'>): [Tone, string] => STEPS[outcome]

/** Defines the icons, once for each page. */
export function IconDefinitions() {
  return (
    <svg class="signs" aria-hidden="true">
      <symbol id="good" viewBox="0 0 16 16">
        <circle cx="8" cy="8" r="7" fill="currentColor" />
        <path d="m4.8 8.3 2.2 2.2 4.2-4.6" class="cut" />
      </symbol>
      <symbol id="bad" viewBox="0 0 16 16">
        <path d="M5 1h6l4 4v6l-4 4H5l-4-4V5z" fill="currentColor" />
        <path d="m5.6 5.6 4.8 4.8m0-4.8-4.8 4.8" class="cut" />
      </symbol>
      <symbol id="warn" viewBox="0 0 16 16">
        <path d="M8 1.2 15.4 14.6H.6z" fill="currentColor" stroke="currentColor" stroke-linejoin="round" />
        <path d="M8 6v4m0 2.2v.1" class="cut" />
      </symbol>
      <symbol id="idle" viewBox="0 0 16 16">
        <circle cx="8" cy="8" r="6" fill="none" stroke="currentColor" stroke-width="2" stroke-dasharray="2.2 2.51" />
      </symbol>
      <symbol id="busy" viewBox="0 0 16 16">
        <circle cx="8" cy="8" r="6" fill="none" stroke="currentColor" stroke-width="2" opacity=".3" />
        <path d="M8 2a6 6 0 0 1 6 6" fill="none" stroke="currentColor" stroke-width="2" stroke-linecap="round" />
      </symbol>
    </svg>
  )
}

export function Icon({tone}: {readonly tone: Tone}) {
  return (
    <svg class={`sign ${tone}`} aria-hidden="true">
      <use href={`#${tone}`} />
    </svg>
  )
}

/** Shows an icon with a label. */
export function State({children, tone}: {readonly tone: Tone; readonly children?: Child}) {
  return (
    <span class={`state ${tone}`}>
      <Icon tone={tone} />
      {children}
    </span>
  )
}

/** Stands for what is still being found out. While it is there, the page is renewed every few seconds. */
export function Pending({children}: {readonly children?: Child}) {
  return (
    <p class="quiet" data-busy="">
      {children}
    </p>
  )
}

/** Shows how long ago something happened, e.g. `3h ago`, with the date as tooltip. */
export function Ago({at, clock}: {readonly at: number | string; readonly clock: PageClock}) {
  const time = new Date(at).getTime()
  const [largest] = formatDuration((clock.now - time) / 1000).split(' ')
  return (
    <time datetime={new Date(time).toISOString()} title={clock.text(time)}>
      {clock.now - time < 1000 ? 'just now' : `${largest} ago`}
    </time>
  )
}

/** Says what is done next, and when. */
export function Next({clock, next}: {readonly next: readonly ScheduledJob[]; readonly clock: PageClock}) {
  return next.length === 0 ? <></> : <>Next: {next.map(({at, what}) => `${what} ${clock.at(at)}`).join(' · ')}</>
}

/** Formats a share, rounded down: 0.99987 -> `99.98%`. Only services without any failure have 100%. */
export function percent(share: number, digits = 2): string {
  const factor = 10 ** digits
  return `${Math.floor(share * 100 * factor) / factor}%`
}

/** Shows a share as a bar. It is hidden from screen readers, because the text next to it has the same information. */
export function Meter({share, tone = 'good'}: {readonly share: number; readonly tone?: Tone}) {
  return (
    <svg class={`meter ${tone}`} viewBox="0 0 100 1" preserveAspectRatio="none" aria-hidden="true">
      <rect class="track" width="100" height="1" />
      <rect width={Math.max(0.5, Math.min(100, share * 100)).toFixed(1)} height="1" />
    </svg>
  )
}
