import type {Child} from 'hono/jsx'
import {remarksText, WAITING_TEXTS, type RunRow, type StepRow} from '../../../core/runs/history.js'
import type {HealthState} from '../../../core/settings/health.js'
import type {ScheduledJob} from '../data/facts.js'
import type {PageClock} from '../data/page-clock.js'

/**
 * The visual style (color and icon) of a status. Every style has its own icon shape, so that no status is shown by
 * color alone.
 */
export type Tone = 'bad' | 'busy' | 'good' | 'held' | 'idle' | 'stopped' | 'warn'

const HEALTH_TONES: Readonly<Record<HealthState | 'warning', Tone>> = {
  up: 'good',
  down: 'bad',
  failing: 'warn',
  unreachable: 'warn',
  unknown: 'warn',
  warning: 'warn',
  maintenance: 'idle',
  stopped: 'stopped',
  waiting: 'idle',
}

export const toneOfHealth = (state: HealthState | 'warning' | undefined): Tone =>
  state === undefined ? 'idle' : HEALTH_TONES[state]

/** Returns the visual style and the label for the status of a job run. */
export function runState(run: RunRow & {readonly active: boolean}): [Tone, string] {
  const {active, outcome, waitsFor} = run
  if (outcome === 'ok') return done(run)
  if (outcome === 'failed') return run.isDiskOffline ? ['idle', 'disk offline'] : ['bad', 'failed']
  return active ? ['busy', 'running'] : ['warn', waitsFor ? WAITING_TEXTS[waitsFor] : 'interrupted']
}

/** Work that has found lost files, or that nothing has confirmed, is no plain success. */
function done(counts: Parameters<typeof remarksText>[0]): [Tone, string] {
  const remarks = remarksText(counts)
  return remarks === undefined ? ['good', 'done'] : ['warn', `done, with ${remarks}`]
}

const STEP_STATES: Readonly<Record<Exclude<StepRow['outcome'], 'missed' | 'ok'>, [Tone, string]>> = {
  failed: ['bad', 'failed'],
  unknown: ['warn', 'unknown'],
  planned: ['idle', 'waiting'],
  started: ['busy', 'running'],
  done: ['idle', 'done'],
}

export function stepState({kind, outcome, result = {}}: StepRow & Pick<RunRow, 'kind'>): [Tone, string] {
  const {findings = [], reason, warnings = []} = result
  if (outcome === 'ok') return done({findings: findings.length, warnings: warnings.length})
  if (kind === 'copy' && outcome === 'failed' && reason === 'folder-away') return ['idle', 'disk offline']
  return outcome === 'missed'
    ? ['warn', WAITING_TEXTS[reason === 'folder-away' ? 'disk' : 'retry']]
    : STEP_STATES[outcome]
}

/** Defines the SVG symbols that `Icon` refers to. Every page includes the definitions once. */
export function IconDefinitions() {
  return (
    <svg class="icon-definitions" aria-hidden="true">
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
      <symbol id="stopped" viewBox="0 0 16 16">
        <rect x="2.5" y="2.5" width="11" height="11" rx="2" fill="currentColor" />
      </symbol>
      <symbol id="held" viewBox="0 0 16 16">
        <path d="M8 1l7 7-7 7-7-7z" fill="currentColor" />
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
    <svg class={`icon ${tone}`} aria-hidden="true">
      <use href={`#${tone}`} />
    </svg>
  )
}

/** Shows a state as an icon followed by a label. */
export function State({children, tone}: {readonly tone: Tone; readonly children?: Child}) {
  return (
    <span class={`state ${tone}`}>
      <Icon tone={tone} />
      <span>{children}</span>
    </span>
  )
}

/** Shows a placeholder for data that is still loading. The browser refreshes the page every few seconds while one is present. */
export function Pending({children}: {readonly children?: Child}) {
  return (
    <p class="quiet" data-busy="">
      {children}
    </p>
  )
}

/** Shows the age of an event, such as `3h ago`, with the date as a tooltip. */
export function Ago({at, clock}: {readonly at: number | string; readonly clock: PageClock}) {
  const time = new Date(at).getTime()
  return (
    <time datetime={new Date(time).toISOString()} title={clock.text(time)}>
      {clock.ago(time)}
    </time>
  )
}

/** Lists the next scheduled jobs with their times. */
export function NextJobs({clock, jobs}: {readonly jobs: readonly ScheduledJob[]; readonly clock: PageClock}) {
  return jobs.length === 0 ? <></> : <>Next: {jobs.map(({at, name}) => `${name} ${clock.at(at)}`).join(' · ')}</>
}

export const capitalized = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1)

/** Formats a fraction as a percentage: 0.99987 becomes `99.98%`. Rounds down, so that `100%` uptime means no failures at all. */
export function percent(fraction: number, digits = 2): string {
  const factor = 10 ** digits
  return `${Math.floor(fraction * 100 * factor) / factor}%`
}

/** Shows a fraction as a bar. The bar is hidden from screen readers, because the adjacent text has the same information. */
export function Meter({fraction, tone = 'good'}: {readonly fraction: number; readonly tone?: Tone}) {
  return (
    <svg class={`meter ${tone}`} viewBox="0 0 100 1" preserveAspectRatio="none" aria-hidden="true">
      <rect class="track" width="100" height="1" />
      <rect width={Math.max(0.5, Math.min(100, fraction * 100)).toFixed(1)} height="1" />
    </svg>
  )
}
